package patch_test

import (
	"encoding/base64"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch"
)

const (
	mailHeader   = "Subject: [PATCH] Eggs\nContent-Transfer-Encoding: "
	mboxStart    = "From mboxrd@z Thu Jan  1 00:00:00 1970\n"
	eggHeader    = "--- /dev/null\n+++ b/Egg.scala\n@@ -0,0 +1 @@\n"
	printableEgg = mailHeader + "quoted-printable\n\n" + eggHeader + "+val eggs =3D=\n 1\n"
)

func base64Mail(body string) string {
	return mailHeader + "BASE64\n\n" + base64.StdEncoding.EncodeToString([]byte(body)) + "\n"
}

func TestAnEncodedMailIsDecoded(t *testing.T) {
	plainMail := "From 1234 Mon Sep 17 00:00:00 2001\nSubject: [PATCH] Eggs\n\n"
	for name, text := range map[string]string{
		"quoted-printable":   printableEgg,
		"saved with CRLF":    strings.ReplaceAll(printableEgg, "\n", "\r\n"),
		"base64":             base64Mail(eggHeader + "+val eggs = 1\n"),
		"in a mailbox":       mboxStart + base64Mail("A cover letter") + "\n" + mboxStart + printableEgg,
		"before a plain one": mboxStart + base64Mail("A cover letter") + plainMail + eggHeader + "+val eggs = 1\n",
	} {
		t.Run(name, func(t *testing.T) {
			tree, err := patch.ApplyDiff(fstest.MapFS{}, []byte(text))

			require.NoError(t, err)
			require.Len(t, tree.Files, 1)
			require.Equal(t, "val eggs = 1\n", string(tree.Files[0].After))
		})
	}
}

func TestAMailThatCannotBeDecodedIsRefusedWithItsLine(t *testing.T) {
	for name, test := range map[string]struct{ text, line string }{
		"damaged base64":   {mailHeader + "base64\n\n" + eggHeader, "line 2 "},
		"not text":         {base64Mail("\x00"), "line 2 "},
		"after a remark":   {"see below\n\n" + printableEgg, "line 4 "},
		"as an attachment": {"Content-Type: multipart/mixed; boundary=b\n\n--b\n" + printableEgg + "--b--\n", "line 5 "},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := patch.ApplyDiff(fstest.MapFS{}, []byte(test.text))

			require.ErrorContains(t, err, test.line)
		})
	}
}
