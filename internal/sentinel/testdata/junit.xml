<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="observer-patch sentinel" tests="43" failures="4" errors="2" skipped="20" time="31.400">
  <testsuite name="4.1.0-kraft-full" tests="6" failures="0" errors="0" skipped="1" time="9.800" timestamp="2026-01-02T03:04:05">
    <testcase name="source" classname="4.1.0-kraft-full" time="0.250"></testcase>
    <testcase name="check" classname="4.1.0-kraft-full" time="0.050"></testcase>
    <testcase name="generate" classname="4.1.0-kraft-full" time="0.000"></testcase>
    <testcase name="build" classname="4.1.0-kraft-full" time="9.500"></testcase>
    <testcase name="proof" classname="4.1.0-kraft-full" time="0.000"></testcase>
    <testcase name="outputs" classname="4.1.0-kraft-full" time="0.000">
      <skipped message="4.1.0-kraft-full is not in outputs.lock"></skipped>
    </testcase>
  </testsuite>
  <testsuite name="4.2.0-kraft-full" tests="6" failures="1" errors="0" skipped="4" time="0.600" timestamp="2026-01-02T03:04:05">
    <testcase name="source" classname="4.2.0-kraft-full" time="0.500"></testcase>
    <testcase name="check" classname="4.2.0-kraft-full" time="0.100">
      <failure message="1 of 30 hook places were not found exactly once" type="drift">1 of 30 hook places were not found exactly once&#xA;hook lock-door: core/src/main/scala/farm/Barn.scala: renamed: expected once, found 0: &#34;dark(\&#34;&lt;b&gt;\&#34;)&#34; (anchors/Barn.yaml:15)&#xA;   83%  line 8     darl()</failure>
    </testcase>
    <testcase name="generate" classname="4.2.0-kraft-full" time="0.000">
      <skipped message="not reached: check"></skipped>
    </testcase>
    <testcase name="build" classname="4.2.0-kraft-full" time="0.000">
      <skipped message="not reached: check"></skipped>
    </testcase>
    <testcase name="proof" classname="4.2.0-kraft-full" time="0.000">
      <skipped message="not reached: check"></skipped>
    </testcase>
    <testcase name="outputs" classname="4.2.0-kraft-full" time="0.000">
      <skipped message="not reached: check"></skipped>
    </testcase>
  </testsuite>
  <testsuite name="4.2.0-kraft-full-base" tests="6" failures="1" errors="0" skipped="4" time="0.600" timestamp="2026-01-02T03:04:05">
    <testcase name="source" classname="4.2.0-kraft-full-base" time="0.500"></testcase>
    <testcase name="check" classname="4.2.0-kraft-full-base" time="0.100">
      <failure message="1 of 30 hook places were not found exactly once" type="drift">1 of 30 hook places were not found exactly once&#xA;hook lock-door: core/src/main/scala/farm/Barn.scala: renamed: expected once, found 0: &#34;dark(\&#34;&lt;b&gt;\&#34;)&#34; (anchors/Barn.yaml:15)&#xA;   83%  line 8     darl()</failure>
    </testcase>
    <testcase name="generate" classname="4.2.0-kraft-full-base" time="0.000">
      <skipped message="not reached: check"></skipped>
    </testcase>
    <testcase name="build" classname="4.2.0-kraft-full-base" time="0.000">
      <skipped message="not reached: check"></skipped>
    </testcase>
    <testcase name="proof" classname="4.2.0-kraft-full-base" time="0.000">
      <skipped message="not reached: check"></skipped>
    </testcase>
    <testcase name="outputs" classname="4.2.0-kraft-full-base" time="0.000">
      <skipped message="not reached: check"></skipped>
    </testcase>
  </testsuite>
  <testsuite name="4.3.0-kraft-full" tests="6" failures="1" errors="0" skipped="1" time="9.000" timestamp="2026-01-02T03:04:05">
    <testcase name="source" classname="4.3.0-kraft-full" time="0.000"></testcase>
    <testcase name="check" classname="4.3.0-kraft-full" time="0.000"></testcase>
    <testcase name="generate" classname="4.3.0-kraft-full" time="0.000"></testcase>
    <testcase name="build" classname="4.3.0-kraft-full" time="8.000"></testcase>
    <testcase name="proof" classname="4.3.0-kraft-full" time="1.000">
      <failure message="class a.B differs" type="integrity">class a.B differs</failure>
    </testcase>
    <testcase name="outputs" classname="4.3.0-kraft-full" time="0.000">
      <skipped message="not reached: proof"></skipped>
    </testcase>
  </testsuite>
  <testsuite name="4.3.1-kraft-full" tests="6" failures="0" errors="1" skipped="5" time="1.000" timestamp="2026-01-02T03:04:05">
    <testcase name="source" classname="4.3.1-kraft-full" time="1.000">
      <error message="mvn: no route to host | @all" type="failed">mvn: no route to host | @all</error>
    </testcase>
    <testcase name="check" classname="4.3.1-kraft-full" time="0.000">
      <skipped message="not reached: source"></skipped>
    </testcase>
    <testcase name="generate" classname="4.3.1-kraft-full" time="0.000">
      <skipped message="not reached: source"></skipped>
    </testcase>
    <testcase name="build" classname="4.3.1-kraft-full" time="0.000">
      <skipped message="not reached: source"></skipped>
    </testcase>
    <testcase name="proof" classname="4.3.1-kraft-full" time="0.000">
      <skipped message="not reached: source"></skipped>
    </testcase>
    <testcase name="outputs" classname="4.3.1-kraft-full" time="0.000">
      <skipped message="not reached: source"></skipped>
    </testcase>
  </testsuite>
  <testsuite name="4.2.2" tests="1" failures="0" errors="1" skipped="0" time="0.000" timestamp="2026-01-02T03:04:05">
    <testcase name="source" classname="4.2.2" time="0.000">
      <error message="not tried: no sources" type="failed">not tried: no sources</error>
    </testcase>
  </testsuite>
  <testsuite name="4.3.2 4.1.0-kraft-full" tests="6" failures="0" errors="0" skipped="1" time="9.800" timestamp="2026-01-02T03:04:05">
    <testcase name="source" classname="4.3.2 4.1.0-kraft-full" time="0.250"></testcase>
    <testcase name="check" classname="4.3.2 4.1.0-kraft-full" time="0.050"></testcase>
    <testcase name="generate" classname="4.3.2 4.1.0-kraft-full" time="0.000"></testcase>
    <testcase name="build" classname="4.3.2 4.1.0-kraft-full" time="9.500"></testcase>
    <testcase name="proof" classname="4.3.2 4.1.0-kraft-full" time="0.000"></testcase>
    <testcase name="outputs" classname="4.3.2 4.1.0-kraft-full" time="0.000">
      <skipped message="4.1.0-kraft-full is not in outputs.lock"></skipped>
    </testcase>
  </testsuite>
  <testsuite name="trunk 4.4.0-kraft-full" tests="6" failures="1" errors="0" skipped="4" time="0.600" timestamp="2026-01-02T03:04:05">
    <testcase name="source" classname="trunk 4.4.0-kraft-full" time="0.500"></testcase>
    <testcase name="check" classname="trunk 4.4.0-kraft-full" time="0.100">
      <failure message="1 of 30 hook places were not found exactly once" type="drift">1 of 30 hook places were not found exactly once&#xA;hook lock-door: core/src/main/scala/farm/Barn.scala: renamed: expected once, found 0: &#34;dark(\&#34;&lt;b&gt;\&#34;)&#34; (anchors/Barn.yaml:15)&#xA;   83%  line 8     darl()</failure>
    </testcase>
    <testcase name="generate" classname="trunk 4.4.0-kraft-full" time="0.000">
      <skipped message="not reached: check"></skipped>
    </testcase>
    <testcase name="build" classname="trunk 4.4.0-kraft-full" time="0.000">
      <skipped message="not reached: check"></skipped>
    </testcase>
    <testcase name="proof" classname="trunk 4.4.0-kraft-full" time="0.000">
      <skipped message="not reached: check"></skipped>
    </testcase>
    <testcase name="outputs" classname="trunk 4.4.0-kraft-full" time="0.000">
      <skipped message="not reached: check"></skipped>
    </testcase>
  </testsuite>
</testsuites>
