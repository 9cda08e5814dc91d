package ui

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/chromedp/cdproto/dom"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp/kb"
)

// Click clicks an element once it exists, is enabled and is not covered.
func (p *Page) Click(role, name string) {
	p.t.Helper()
	if p.keyboard {
		p.reach(query{role, name})
		if role == "radio" { // Enter would submit the form.
			p.Type(" ")
		} else {
			p.Press("Enter")
		}
		return
	}
	p.clicks(query{role, name}, input.MouseButtonLeft, 1, 0)
}

// DoubleClick double-clicks an element.
func (p *Page) DoubleClick(role, name string) {
	p.t.Helper()
	p.clicks(query{role, name}, input.MouseButtonLeft, 2, 0)
}

// ClickWith clicks an element while a modifier, such as Control or Shift, is held.
func (p *Page) ClickWith(modifier, role, name string) {
	p.t.Helper()
	p.clicks(query{role, name}, input.MouseButtonLeft, 1, modifiers[modifier])
}

// Hold presses the mouse button on an element. The returned function releases it, without moving the pointer.
func (p *Page) Hold(role, name string) (release func()) {
	p.t.Helper()
	event := p.pointAt(query{role, name}, 0)
	event.Button = input.MouseButtonLeft
	event.ClickCount = 1
	p.mouse(input.DispatchMouseEventTypeMousePressed, event)
	return func() { p.mouse(input.DispatchMouseEventTypeMouseReleased, event) }
}

func (p *Page) clicks(q query, button input.MouseButton, count int64, held kb.Modifier) {
	p.t.Helper()
	event := p.pointAt(q, held)
	event.Button = button
	for event.ClickCount = 1; event.ClickCount <= count; event.ClickCount++ {
		p.mouse(input.DispatchMouseEventTypeMousePressed, event)
		p.mouse(input.DispatchMouseEventTypeMouseReleased, event)
	}
}

func (p *Page) mouse(kind input.DispatchMouseEventType, event input.DispatchMouseEventParams) {
	p.t.Helper()
	event.Type = kind
	do(p, input.DispatchMouseEvent, event)
}

// pointAt moves the pointer to an element once that can be clicked, and returns an event with its position.
func (p *Page) pointAt(q query, held kb.Modifier) input.DispatchMouseEventParams {
	p.t.Helper()
	event := input.DispatchMouseEventParams{Modifiers: int64(held)}
	p.until(fmt.Sprintf("%v can be clicked", q), func() (bool, string) {
		e, err := p.find(q)
		if err != nil {
			return false, err.Error()
		}
		if e.disabled {
			return false, "it is disabled"
		}
		event.X, event.Y, err = p.clickPoint(e)
		return err == nil, text(err)
	})
	p.mouse(input.DispatchMouseEventTypeMouseMoved, event)
	return event
}

// visibleCenter returns the centre of the part of a box that its scrolling ancestors do not clip. The text of an
// editor, for example, is taller than its container.
const visibleCenter = `function(left, top, right, bottom) {
	for (let e = this.parentElement; e; e = e.parentElement) {
		if (getComputedStyle(e).overflowY == "visible") continue;
		let r = e.getBoundingClientRect();
		if (r.top < bottom && r.bottom > top) [top, bottom] = [Math.max(top, r.top), Math.min(bottom, r.bottom)];
	}
	return [(left + right) / 2, (top + bottom) / 2];
}`

// hitTest returns "" if a click at x, y reaches the element, and otherwise describes the obstacle. A click on the label
// of a field counts as a click on the field.
const hitTest = `function(x, y) {
	let at = document.elementFromPoint(x, y);
	if (!at) return "it is out of the window";
	if (at === this || this.contains(at) || [...(this.labels || [])].some(l => l.contains(at))) return "";
	return "it is covered by " + at.tagName + " " + at.className + " " + (at.textContent || "").slice(0, 80);
}`

// isAtRest waits for two frames, or for a timeout if none are drawn, and reports whether the element stayed in place. A
// click would miss a moving element.
const isAtRest = `async function() {
	let place = () => JSON.stringify(this.getBoundingClientRect());
	let before = place();
	await Promise.race([new Promise(r => requestAnimationFrame(() => requestAnimationFrame(r))), new Promise(r => setTimeout(r, 100))]);
	return this.isConnected && place() == before;
}`

// clickPoint scrolls the element into view and returns its centre. It fails if the element is moving or covered.
func (p *Page) clickPoint(e element) (x, y float64, err error) {
	if _, err = try(p, dom.ScrollIntoViewIfNeeded, dom.ScrollIntoViewIfNeededParams{BackendNodeID: e.id}); err != nil {
		return 0, 0, err
	}
	if p.scripts { // without scripts, nothing moves
		if rests, err := call[bool](p, e, isAtRest); err != nil {
			return 0, 0, err
		} else if !rests {
			return 0, 0, errors.New("the element is moving")
		}
	}
	r, err := try(p, dom.GetContentQuads, dom.GetContentQuadsParams{BackendNodeID: e.id})
	if err != nil {
		return 0, 0, err
	}
	if len(r.Quads) == 0 || len(r.Quads[0]) != 8 {
		return 0, 0, errors.New("the element has no visible area")
	}
	q := r.Quads[0]
	middle, err := call[[2]float64](p, e, visibleCenter, min(q[0], q[4]), min(q[1], q[5]), max(q[0], q[4]), max(q[1], q[5]))
	if err != nil {
		return 0, 0, err
	}
	x, y = middle[0], middle[1]
	above, err := call[string](p, e, hitTest, x, y)
	if err == nil && above != "" {
		err = errors.New(above)
	}
	return x, y, err
}

// Fill replaces the content of a field in one step, as pasting does.
func (p *Page) Fill(name, text string) {
	p.t.Helper()
	if p.keyboard {
		p.reach(query{fields, name})
	} else {
		p.clicks(query{fields, name}, input.MouseButtonLeft, 1, 0)
	}
	p.Press("Control+a")
	if text == "" {
		p.Press("Delete")
		return
	}
	p.Paste(text)
}

// Paste inserts text at the focus.
func (p *Page) Paste(text string) {
	p.t.Helper()
	do(p, input.InsertText, input.InsertTextParams{Text: text})
}

// Type types text at the focus, key by key. The events carry the timestamps of a fast typist, however slow the machine
// is.
func (p *Page) Type(text string) {
	p.t.Helper()
	at := time.Now()
	for i, r := range []rune(text) {
		p.key(r, kb.ModifierNone, at.Add(time.Duration(i)*keyInterval))
	}
}

// keyInterval is the difference between the timestamps of two keys in one call.
const keyInterval = time.Millisecond

// key presses and releases a key. Unlike in chromedp's own events, the text is part of the keydown event, so that a
// page that handles the key can prevent it from being typed.
func (p *Page) key(r rune, held kb.Modifier, at time.Time) {
	p.t.Helper()
	events := kb.Encode(r)
	var down *input.DispatchKeyEventParams
	for _, e := range events {
		e.Modifiers |= int64(held)
		e.Timestamp = input.TimeSinceEpoch(float64(at.UnixMicro()) / 1e6)
		switch e.Type {
		case input.DispatchKeyEventTypeChar:
			if held&^kb.ModifierShift == 0 {
				down.Text, down.UnmodifiedText = e.Text, e.UnmodifiedText
			}
			continue
		case input.DispatchKeyEventTypeKeyUp:
			do(p, input.DispatchKeyEvent, *down)
			do(p, input.DispatchKeyEvent, *e)
		default:
			down = e
		}
	}
}

// Choose selects an option of a select element by its label or value.
func (p *Page) Choose(name, option string) {
	p.t.Helper()
	p.until(fmt.Sprintf("%q of %q is chosen", option, name), func() (bool, string) {
		e, err := p.find(query{"combobox listbox", name})
		var answer string
		if err == nil {
			answer, err = call[string](p, e, `function(wanted) {
				let option = [...this.options].find(o => o.label.trim() == wanted || o.value == wanted);
				if (!option || option.disabled || this.disabled) return [...this.options].map(o => o.label).join(", ");
				this.focus();
				this.value = option.value;
				this.dispatchEvent(new Event("input", {bubbles: true}));
				this.dispatchEvent(new Event("change", {bubbles: true}));
				return "";
			}`, option)
		}
		return err == nil && answer == "", answer + text(err)
	})
}

// Give sets the files of a file input. The input is found by a CSS selector, because it may be hidden behind a button.
func (p *Page) Give(selector string, files ...string) {
	p.t.Helper()
	p.until("there is "+selector, func() (bool, string) {
		err := p.tryGive(selector, files...)
		return err == nil, text(err)
	})
}

func (p *Page) tryGive(selector string, files ...string) error {
	r, err := try(p, runtime.Evaluate, runtime.EvaluateParams{Expression: "document.querySelector(" + quote(selector) + ")", ObjectGroup: handles})
	if err != nil {
		return err
	}
	if r.Result.ObjectID == "" {
		return errors.New("none")
	}
	_, err = try(p, dom.SetFileInputFiles, dom.SetFileInputFilesParams{ObjectID: r.Result.ObjectID, Files: files})
	return err
}

var (
	modifiers = map[string]kb.Modifier{"Control": kb.ModifierCtrl, "Shift": kb.ModifierShift, "Alt": kb.ModifierAlt, "Meta": kb.ModifierMeta}
	keys      = map[string]string{
		"Enter": kb.Enter, "Escape": kb.Escape, "Tab": kb.Tab, "Space": " ", "Delete": kb.Delete, "Backspace": kb.Backspace,
		"ArrowUp": kb.ArrowUp, "ArrowDown": kb.ArrowDown, "ArrowLeft": kb.ArrowLeft, "ArrowRight": kb.ArrowRight,
		"Home": kb.Home, "End": kb.End, "PageUp": kb.PageUp, "PageDown": kb.PageDown, "F2": kb.F2, "ContextMenu": kb.ContextMenu,
	}
)

// Press presses keys in sequence, such as "Enter", "ArrowDown", "Control+k", "Shift+Tab" or "?". Their timestamps are
// spaced as in Type.
func (p *Page) Press(chords ...string) {
	p.t.Helper()
	at := time.Now()
	for i, chord := range chords {
		held := kb.ModifierNone
		key := chord
		for {
			name, rest, more := strings.Cut(key, "+")
			if !more || rest == "" {
				break
			}
			m, ok := modifiers[name]
			if !ok {
				p.t.Fatalf("%s: unknown modifier %s", chord, name)
			}
			held, key = held|m, rest
		}
		if named, ok := keys[key]; ok {
			key = named
		} else if len([]rune(key)) != 1 {
			p.t.Fatalf("%s: unknown key %s", chord, key)
		}
		p.key([]rune(key)[0], held, at.Add(time.Duration(i)*keyInterval))
	}
}

// Option chooses an item from the menu in the header.
func (p *Page) Option(name string) {
	p.t.Helper()
	p.Click("button", "Options")
	p.Click("menuitem menuitemcheckbox", name)
}
