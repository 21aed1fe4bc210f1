package cli

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"strings"
	"sync"
)

// newLogger returns a logger that writes lines of the form "warning: TEXT (key=value)". At the debug level it uses
// slog's standard text format instead, which includes timestamps.
func newLogger(w io.Writer, level slog.Level) *slog.Logger {
	if level <= slog.LevelDebug {
		return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: level}))
	}
	out := &logOutput{w: w}
	onlyAttributes := func(groups []string, a slog.Attr) slog.Attr {
		isBuiltIn := a.Key == slog.TimeKey || a.Key == slog.LevelKey || a.Key == slog.MessageKey
		if len(groups) == 0 && isBuiltIn {
			return slog.Attr{}
		}
		return a
	}
	options := &slog.HandlerOptions{Level: level, ReplaceAttr: onlyAttributes}
	return slog.New(plainHandler{Handler: slog.NewTextHandler(&out.attributes, options), out: out})
}

// plainHandler formats the level and the message itself. The embedded Handler formats only the attributes, into
// out.attributes.
type plainHandler struct {
	slog.Handler
	out *logOutput
}

type logOutput struct {
	mu         sync.Mutex
	w          io.Writer
	attributes bytes.Buffer
}

func (h plainHandler) Handle(ctx context.Context, r slog.Record) error {
	h.out.mu.Lock()
	defer h.out.mu.Unlock()
	h.out.attributes.Reset()
	if err := h.Handler.Handle(ctx, r); err != nil {
		return err
	}
	line := r.Message
	if r.Level >= slog.LevelError {
		line = "error: " + line
	} else if r.Level >= slog.LevelWarn {
		line = "warning: " + line
	}
	if attributes := strings.TrimSpace(h.out.attributes.String()); attributes != "" {
		line += " (" + attributes + ")"
	}
	_, err := io.WriteString(h.out.w, line+"\n")
	return err
}

func (h plainHandler) WithAttrs(attributes []slog.Attr) slog.Handler {
	return plainHandler{Handler: h.Handler.WithAttrs(attributes), out: h.out}
}

func (h plainHandler) WithGroup(name string) slog.Handler {
	return plainHandler{Handler: h.Handler.WithGroup(name), out: h.out}
}
