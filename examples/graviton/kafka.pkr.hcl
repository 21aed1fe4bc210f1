# Builds an arm64 AMI with patched Kafka; see docs/ship/image.md.
packer {
  required_plugins {
    amazon = {
      source  = "github.com/hashicorp/amazon"
      version = "~> 1.3"
    }
    ansible = {
      source  = "github.com/hashicorp/ansible"
      version = "~> 1.1"
    }
  }
}

variable "region" {
  type = string
}

variable "tarball" {
  type        = string
  description = "Absolute path of the output of 'observer-patch tarball'. Its .sha512 file must be next to it."
}

variable "binaries" {
  type        = string
  description = "Absolute path of the directory with observer-patch-linux-arm64 and observerctl-linux-arm64."
}

source "amazon-ebs" "graviton" {
  region        = var.region
  instance_type = "t4g.small"
  ssh_username  = "ec2-user"
  ami_name      = "kafka-observer-arm64-${formatdate("YYYYMMDD-hhmmss", timestamp())}"

  ssh_clear_authorized_keys = true

  source_ami_filter {
    owners      = ["amazon"]
    most_recent = true
    filters = {
      name = "al2023-ami-2023.*-arm64"
    }
  }
}

build {
  sources = ["source.amazon-ebs.graviton"]

  provisioner "ansible" {
    playbook_file   = "${path.root}/kafka.yml"
    user            = "ec2-user"
    use_proxy       = false
    extra_arguments = ["--extra-vars", jsonencode({ tarball = var.tarball, binaries = var.binaries })]
  }
}
