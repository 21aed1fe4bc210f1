package proof

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

const scalaText = `package a

class Part(val x: Int,
           y: Int) extends Base {
  private val z = Set(
    y
  )

  /** doc */
  def first(a: Int,
            b: Int): Int = {
    if (a > 1) {
      a
    } else {
      b
    }
  }

  newGauge("n", () => {
    z.size
  })

  private def second(
    a: Int
  ): Int = {
    def inner(i: Int): Int =
      i + a

    inner(1)
  }
}
`

const javaText = `package a;

public class Outer
        implements Runnable {
    private final int limit = compute(
        1);

    static class Inner {
        @Override
        public boolean test(int id) {
            return id > 0;
        }
    }

    public void run(
        int a
    ) {
        new Thread() {
            public void run() {
                go();
            }
        };
    }
}
`

// memberAt finds the class member that contains the line "at", and reports whether that member is a method.
func TestMember(t *testing.T) {
	tests := []struct {
		name string
		text string
		at   string
		// from is the first line of the expected member, and before is the first non-blank line after the member.
		from, before string
		method       bool
	}{
		{
			name:   "in a branch of a Scala method",
			text:   scalaText,
			at:     "      b",
			from:   "  def first(a: Int,",
			before: `  newGauge("n", () => {`,
			method: true,
		},
		{
			name:   "in a statement of the class body",
			text:   scalaText,
			at:     "    z.size",
			from:   `  newGauge("n", () => {`,
			before: "  private def second(",
		},
		{
			name:   "in a Scala field's value",
			text:   scalaText,
			at:     "    y",
			from:   "  private val z = Set(",
			before: "  /** doc */",
		},
		{
			name:   "in a local method",
			text:   scalaText,
			at:     "      i + a",
			from:   "  private def second(",
			before: "}",
			method: true,
		},
		{
			name:   "in a method of a nested class",
			text:   javaText,
			at:     "            return id > 0;",
			from:   "        public boolean test(int id) {",
			before: "    }",
			method: true,
		},
		{
			name:   "in an anonymous class",
			text:   javaText,
			at:     "                go();",
			from:   "    public void run(",
			before: "}",
			method: true,
		},
		{
			name:   "in a Java field's value",
			text:   javaText,
			at:     "        1);",
			from:   "    private final int limit = compute(",
			before: "    static class Inner {",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			lines := strings.Split(test.text, "\n")
			number := func(text string) int {
				for i, l := range lines {
					if l == text {
						return i + 1
					}
				}
				t.Fatalf("no line %q", text)
				return 0
			}
			n := number(test.at)
			for _, at := range []span{{n, n}, {n, n - 1}} {
				got, method := memberAt(lines, at)
				last := got.last
				for last > 0 && strings.TrimSpace(lines[last-1]) == "" {
					last--
				}
				next := last + 1
				for strings.TrimSpace(line(lines, next)) == "" && next <= len(lines) {
					next++
				}
				assert.Equal(t, test.from, line(lines, got.first), "member of %q", test.at)
				assert.Equal(t, test.before, line(lines, next), "after the member of %q", test.at)
				assert.Equal(t, test.method, method, "member of %q", test.at)
			}
		})
	}
}
