// A program for ZooKeeper's C client that a test controls through standard input. Usage: client HOSTS
//
// For each line "check", it verifies that it still has its session and ephemeral znode, that pipelined requests are
// applied in order, and that the watch which it set before the latest fault fires. It exits on the first violation.

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <zookeeper/zookeeper.h>

#define TIMEOUT_MS 15000
#define PIPELINED 200

#define REQUIRE(condition) \
	do { \
		if (!(condition)) { \
			fprintf(stderr, "line %d: failed: %s\n", __LINE__, #condition); \
			_exit(1); \
		} \
	} while (0)

// Repeats a call while its connection is lost, and stores its result in rc.
#define RETRY(rc, call) \
	while (interrupted(rc = (call))) usleep(20000)

static atomic_int fired, completed, lost;

static int interrupted(int rc) { return rc == ZCONNECTIONLOSS || rc == ZOPERATIONTIMEOUT; }

static void on_event(zhandle_t *zk, int type, int state, const char *path, void *context) {
	REQUIRE(state != ZOO_EXPIRED_SESSION_STATE);
	if (type == ZOO_CHANGED_EVENT) fired++;
}

static void on_set(int rc, const struct Stat *stat, const void *context) {
	REQUIRE(rc == ZOK || interrupted(rc));
	if (rc != ZOK) lost = 1;
	completed++;
}

// on_get requires the value of the write that directly preceded the read.
static void on_get(int rc, const char *value, int size, const struct Stat *stat, const void *context) {
	REQUIRE(rc == ZOK || interrupted(rc));
	if (rc != ZOK) lost = 1;
	if (!lost) REQUIRE(size == sizeof context && memcmp(value, &context, size) == 0);
	completed++;
}

// pipeline sends alternating writes and reads without waiting, and reports whether the connection survived.
static int pipeline(zhandle_t *zk) {
	completed = lost = 0;
	for (long i = 0; i < PIPELINED; i++) {
		const void *value = (const void *)i;
		REQUIRE(zoo_aset(zk, "/value", (const char *)&value, sizeof value, -1, on_set, NULL) == ZOK);
		REQUIRE(zoo_aget(zk, "/value", 0, on_get, value) == ZOK);
	}
	while (completed < 2 * PIPELINED) usleep(1000);
	return !lost;
}

// watch_ephemeral verifies the ephemeral znode, sets a watch on it and returns its version.
static int watch_ephemeral(zhandle_t *zk, int64_t session) {
	char data[8];
	int rc, size;
	struct Stat stat;
	RETRY(rc, (size = sizeof data, zoo_get(zk, "/me", 1, data, &size, &stat)));
	REQUIRE(rc == ZOK && size == -1 && stat.ephemeralOwner == session && zoo_client_id(zk)->client_id == session);
	return stat.version;
}

int main(int argc, char **argv) {
	setbuf(stdout, NULL);
	zoo_set_debug_level(ZOO_LOG_LEVEL_WARN);
	zhandle_t *zk = zookeeper_init(argv[1], on_event, TIMEOUT_MS, NULL, NULL, 0);
	REQUIRE(zk != NULL);
	while (zoo_state(zk) != ZOO_CONNECTED_STATE) usleep(1000);
	int64_t session = zoo_client_id(zk)->client_id;

	zoo_op_t ops[2];
	zoo_op_result_t results[2];
	zoo_create_op_init(&ops[0], "/value", "", 0, &ZOO_OPEN_ACL_UNSAFE, ZOO_PERSISTENT, NULL, 0);
	zoo_create_op_init(&ops[1], "/me", NULL, -1, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL, NULL, 0);
	REQUIRE(zoo_multi(zk, 2, ops, results) == ZOK);
	int version = watch_ephemeral(zk, session);
	puts("ready");

	char line[16];
	for (int round = 1; fgets(line, sizeof line, stdin) && strcmp(line, "check\n") == 0; round++) {
		while (!pipeline(zk)) usleep(20000);
		int rc;
		RETRY(rc, zoo_set(zk, "/me", NULL, -1, version));
		REQUIRE(rc == ZOK || rc == ZBADVERSION); // An interrupted attempt may have been applied.
		while (fired < round) usleep(1000);
		version = watch_ephemeral(zk, session);
		REQUIRE(version == round && fired == round);
		puts("passed");
	}
	REQUIRE(zookeeper_close(zk) == ZOK);
	puts("stopped");
	return 0;
}
