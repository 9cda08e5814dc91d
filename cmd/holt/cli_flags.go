package main

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"holt/cmd/holt/setting"
)

// withoutVariables are verbs that read no variable: what is misspelt is nothing to them.
var withoutVariables = []string{"", "version", "check", "bench-bare", "completion", "complete", "man"}

// verbFirst puts flags that every client has behind the verb where they stand before it, as in holt --endpoints URL ls /. --version alone
// is the verb.
func verbFirst(program *kong.Node, args []string) []string {
	if len(args) == 1 && args[0] == "--version" {
		return []string{"version"}
	}
	takesValue := make(map[string]bool)
	for f := range reflect.TypeFor[clientFlags]().Fields() {
		takesValue["--"+setting.Flag(f)] = f.Type.Kind() != reflect.Bool
	}
	flags := 0 // how many arguments they are
	for flags < len(args) && strings.HasPrefix(args[flags], "-") {
		name, _, whole := strings.Cut(args[flags], "=")
		value, known := takesValue[name]
		if !known {
			return args // for kong to complain of
		}
		if flags++; value && !whole {
			flags++
		}
	}
	if flags == 0 || flags >= len(args) {
		return args
	}
	end := flags
	for verb := program; end < len(args); end++ {
		i := slices.IndexFunc(verb.Children, func(c *kong.Node) bool { return c.Name == args[end] })
		if i < 0 {
			break
		}
		verb = verb.Children[i]
	}
	return slices.Concat(args[flags:end], args[:flags], args[end:])
}

// settingMapper has kong read flags as variables are read.
type settingMapper struct{}

// Decode is kong.Mapper's.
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

// IsBoolFromValue says whether a flag may stand alone, for true.
func (settingMapper) IsBoolFromValue(target reflect.Value) bool {
	own, ok := target.Addr().Interface().(interface{ IsBool() bool })
	return target.Kind() == reflect.Bool || ok && own.IsBool()
}

// settingMappers have it read the flags of holt serve, and the whole numbers of all verbs.
func settingMappers() []kong.Option {
	options := []kong.Option{kong.PostBuild(func(k *kong.Kong) error {
		for _, verb := range k.Model.Children {
			for _, f := range verb.Flags {
				if verb.Name == "serve" && f.Name != "help" {
					f.Mapper = settingMapper{}
				}
			}
		}
		return nil
	})}
	for _, kind := range []reflect.Kind{reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64} {
		options = append(options, kong.KindMapper(kind, settingMapper{}))
	}
	return options
}

// rawText reads an argument into a string as it is. kong's own way leads through JSON, which has U+FFFD for bytes that are no UTF-8: other
// data would be stored than was given.
func rawText(ctx *kong.DecodeContext, target reflect.Value) error {
	token, err := ctx.Scan.PopValue("string")
	if err != nil {
		return err
	}
	target.SetString(fmt.Sprint(token.Value))
	return nil
}
