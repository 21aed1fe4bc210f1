package operate_test

const racks = "broker 1 a\nbroker 2 b\nbroker 3 c\nbroker 4 d observer\n"
