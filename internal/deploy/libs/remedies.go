package libs

import (
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// SelectDirs is the remedy for an image in which the jars of the brokers cannot be found automatically.
var SelectDirs = errkind.Remedy{Purpose: "select the directories to patch", Flag: "--libs DIR", Setting: "image.libs"}

var (
	addLibrary     = errkind.Remedy{Purpose: "add a new jar", Flag: "--add-library", Setting: "add-libraries"}
	replaceLibrary = errkind.Remedy{Purpose: "use another version", Flag: "--replace-library", Setting: "libraries"}
	onlyARM64      = errkind.Remedy{
		Purpose: "build only for arm64",
		Flag:    "--platform linux/arm64",
		Setting: "image.platforms",
	}
)

func exceptFromARM64(file string) errkind.Remedy {
	return errkind.Remedy{
		Purpose: "accept a jar that works without its native code",
		Flag:    "--arm64-exception " + textutil.ShellQuote(file),
		Setting: "arm64-exceptions: [" + file + "]",
	}
}
