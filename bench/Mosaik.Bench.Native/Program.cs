using Mosaik.Bench.Contracts;
using Mosaik.Bench.Workloads.Application;

await LocalNode.ServeAsync(new DatabaseReplica());
