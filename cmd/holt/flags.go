package main

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"holt/cmd/holt/internal/cli"
	"holt/cmd/holt/internal/complete"
	"holt/internal/base/setting"
)

// withoutVariables lists the subcommands that read no environment variables, and so ignore misspelled ones.
var withoutVariables = []string{"", "version", "check", "bench-bare", "completion", "complete", "man", "help"}

// normalizeArgs moves common flags that precede the subcommand to after it, so that "holt --endpoints URL ls /"
// works, and replaces other spellings of the subcommand. A lone --version becomes the version subcommand.
func normalizeArgs(program *kong.Node, args []string) []string {
	if len(args) == 1 && args[0] == "--version" {
		return []string{"version"}
	}
	takesValue := make(map[string]bool)
	for f := range reflect.TypeFor[cli.ClientFlags]().Fields() {
		if f.IsExported() {
			takesValue["--"+setting.Flag(f)] = f.Type.Kind() != reflect.Bool
		}
	}
	flags := 0 // number of leading arguments that are flags or their values
	for flags < len(args) && strings.HasPrefix(args[flags], "-") {
		name, _, whole := strings.Cut(args[flags], "=")
		value, known := takesValue[name]
		if !known {
			return args // kong reports the error
		}
		flags++
		if value && !whole {
			flags++
		}
	}
	if flags >= len(args) {
		return args
	}
	args = slices.Clone(args)
	end := flags
	for subcommand := program; end < len(args); end++ {
		if subcommand = complete.ChildNamed(subcommand, args[end]); subcommand == nil {
			break
		}
		args[end] = subcommand.Name
	}
	end = max(end, flags+1) // An unknown subcommand moves too, so that the error is about it and not about a valid flag.
	return slices.Concat(args[flags:end], args[:flags], args[end:])
}

// settingMapper makes kong parse flags in the same way as environment variables.
type settingMapper struct{}

// Decode implements kong.Mapper.
func (m settingMapper) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	if m.IsBoolFromValue(target) && ctx.Scan.Peek().Type != kong.FlagValueToken {
		return setting.Read("true", "", target)
	}
	token, err := ctx.Scan.PopValue("value")
	if err != nil {
		return err
	}
	text, ok := token.Value.(string)
	if !ok {
		text = fmt.Sprint(token.Value)
	}
	return setting.Read(text, ctx.Value.Tag.Get("reads"), target)
}

// IsBoolFromValue reports whether the flag may be given without a value, which then means true.
func (settingMapper) IsBoolFromValue(target reflect.Value) bool {
	own, ok := target.Addr().Interface().(interface{ IsBool() bool })
	return target.Kind() == reflect.Bool || ok && own.IsBool()
}

// settingMappers applies settingMapper to all the flags of holt serve, and to the integers and durations of every subcommand.
func settingMappers() []kong.Option {
	options := []kong.Option{kong.PostBuild(func(k *kong.Kong) error {
		for _, subcommand := range k.Model.Children {
			for _, f := range subcommand.Flags {
				if subcommand.Name == "serve" && f.Name != "help" {
					f.Mapper = settingMapper{}
				}
			}
		}
		return nil
	}), kong.TypeMapper(reflect.TypeFor[time.Duration](), settingMapper{})}
	for _, kind := range []reflect.Kind{reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64} {
		options = append(options, kong.KindMapper(kind, settingMapper{}))
	}
	return options
}

// addRecursiveShorts makes both -r and -R stand for every --recursive flag. kong allows one letter for a flag, so the other
// letter is a hidden flag that shares its value.
func addRecursiveShorts(k *kong.Kong) error {
	for _, subcommand := range k.Model.Leaves(false) {
		i := slices.IndexFunc(subcommand.Flags, func(f *kong.Flag) bool { return f.Name == "recursive" })
		if i < 0 {
			continue
		}
		recursive, other := subcommand.Flags[i], 'r'
		if recursive.Short == 'r' {
			other = 'R'
		} else {
			recursive.Short = 'R'
		}
		subcommand.Flags = append(subcommand.Flags, &kong.Flag{Value: recursive.Value, Short: other, Hidden: true})
	}
	return nil
}

// rawText copies an argument into a string byte for byte. kong's own mapper goes through JSON, which replaces invalid
// UTF-8 with U+FFFD and would therefore corrupt the user's data.
func rawText(ctx *kong.DecodeContext, target reflect.Value) error {
	token, err := ctx.Scan.PopValue("string")
	if err != nil {
		return err
	}
	target.SetString(fmt.Sprint(token.Value))
	return nil
}
