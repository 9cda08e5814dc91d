package migrate

import (
	"strconv"
	"strings"

	"holt/internal/base/plural"
	"holt/raftfsm/znode"
)

// convertQuotas returns the quotas under /zookeeper/quota.
func (c *exactConverter) convertQuotas() (quotas []znode.Quota) {
	var invalid, hardened, mixed examples
	enforced := c.report.config.value("enforceQuota")
	if strings.EqualFold(enforced, "false") && c.report.config.settingsOnly { // The import itself will not know the setting.
		enforced = ""
	}
	c.tree.eachQuota(func(name, text string) {
		path, err := znode.ParsePath(name)
		soft, hard, ok := parseQuota(text)
		limits := soft
		switch {
		case err != nil || !ok:
			invalid.add(name, text)
			return
		case hard.Validate() == nil:
			limits = hard
			limits.Hard = !strings.EqualFold(enforced, "false")
			if enforced == "" {
				hardened.add(name, "")
			}
			if soft.Validate() == nil {
				mixed.add(name, "")
			}
		case soft.Validate() != nil: // delquota can leave a quota without limits.
			return
		}
		quotas = append(quotas, znode.Quota{Path: path, QuotaLimits: limits})
	})
	warn := func(found examples, text string) {
		if found.count > 0 {
			c.report.Add(Warning, text+": %s", plural.Count(found.count, "quota"), found)
		}
	}
	warn(invalid, "holt cannot read the path or the limits of %s, and leaves them out")
	warn(hardened, "holt enforces the hard limits of %s, which ZooKeeper does only with enforceQuota=true")
	warn(mixed, "holt keeps only the hard limits of %s with both soft and hard limits")
	return quotas
}

// parseQuota parses limits such as "count=5,bytes=-1" or "count=-1,bytes=-1=;byteHardLimit=9;countHardLimit=-1". ZooKeeper
// writes the stray equals sign so that versions without hard limits can read the rest.
func parseQuota(text string) (soft, hard znode.QuotaLimits, ok bool) {
	soft = znode.QuotaLimits{Count: znode.Unlimited, Bytes: znode.Unlimited}
	hard = soft
	fields := map[string]*int64{"count": &soft.Count, "bytes": &soft.Bytes, "countHardLimit": &hard.Count, "byteHardLimit": &hard.Bytes}
	for pair := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == ';' }) {
		name, value, _ := strings.Cut(pair, "=")
		n, err := strconv.ParseInt(strings.TrimSuffix(value, "="), 10, 64)
		if err != nil || fields[name] == nil {
			return soft, hard, false
		}
		*fields[name] = min(max(n, znode.Unlimited), znode.MaxQuotaValue)
	}
	return soft, hard, true
}
