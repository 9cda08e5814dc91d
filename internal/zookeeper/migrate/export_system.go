package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	guard "holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// usageName is the name of the znode that holds a quota's usage, beside limitName.
const usageName = "zookeeper_stats"

// configACL is the ACL that ZooKeeper gives to /zookeeper/config. An open one would let any client reconfigure the ensemble.
var configACL, _ = guard.NewList([]guard.Entry{{Scheme: guard.World, Name: guard.Anyone, Perms: guard.Read}})

// surveyQuotas selects the quotas that ZooKeeper can enforce.
func (e *Export) surveyQuotas() {
	kept := map[znode.Path]bool{}
	for q := range e.state.Quotas.All() { // An ancestor precedes its descendants.
		if why := whyQuotaNotExportable(q.Path, kept); why != "" {
			e.Report.Quotas.add(q.Path, why)
			continue
		}
		kept[q.Path] = true
		e.quotas = append(e.quotas, q)
	}
	if slices.ContainsFunc(e.quotas, func(q znode.Quota) bool { return q.Hard }) {
		e.require("zookeeper.enforceQuota", "true", "without it, hard quotas are not enforced")
	}
}

// whyQuotaNotExportable returns the reason that ZooKeeper cannot have a quota at p beside the kept ones, or "".
func whyQuotaNotExportable(p znode.Path, kept map[znode.Path]bool) string {
	if p.IsRoot() {
		return "ZooKeeper has no quota on the root"
	}
	if strings.Contains(p.String(), "/"+limitName) || strings.Contains(p.String(), "/"+usageName) {
		return "ZooKeeper uses this name to store quotas"
	}
	for above := p.Parent(); !above.IsRoot(); above = above.Parent() {
		if kept[above] {
			return fmt.Sprintf("ZooKeeper does not nest quotas, and %s has one", above)
		}
	}
	return whyNotExportable(p)
}

// systemZnodes returns /zookeeper and its descendants, parents first. Each server fills in /zookeeper/config from its
// zoo.cfg, and recounts the usage of the quotas when it starts.
func (e *Export) systemZnodes() []exportZnode {
	all := map[string]*exportZnode{
		systemPath:             {acl: openACLNumber},
		systemPath + "/config": {acl: e.acls.add(configACL), aversion: -1},
		quotaPath:              {acl: openACLNumber},
	}
	var create func(path, data string)
	create = func(path, data string) {
		parent, _ := splitPath(path)
		if all[parent] == nil {
			create(parent, "")
		}
		all[parent].created++
		all[path] = &exportZnode{acl: openACLNumber, data: data}
	}
	for _, q := range e.quotas {
		limits := fmt.Sprintf("count=%d,bytes=%d", q.Count, q.Bytes) // Unlimited is -1 in ZooKeeper too.
		if q.Hard {
			limits = fmt.Sprintf("count=-1,bytes=-1=;byteHardLimit=%d;countHardLimit=%d", q.Bytes, q.Count)
		}
		create(quotaPath+q.Path.String()+"/"+limitName, limits)
		create(quotaPath+q.Path.String()+"/"+usageName, fmt.Sprintf("count=%d,bytes=%d", q.Used.Count, q.Used.Bytes))
	}
	var ordered []exportZnode
	for _, path := range slices.Sorted(maps.Keys(all)) {
		all[path].path = path
		ordered = append(ordered, *all[path])
	}
	return ordered
}
