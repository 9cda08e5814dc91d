//go:build !linux && !darwin

package socket

func unacknowledged(int) int { return 0 }

func peerClosed(int) bool { return false }

func unread(int) int { return 0 }
