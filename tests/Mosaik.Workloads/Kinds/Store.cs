using Mosaik.Collections;

namespace Mosaik.Workloads.Kinds;

/// <summary>The database of a workload. Each traffic uses its own set of tables, or shares the first set.</summary>
internal sealed class Store(DatabaseSchema schema) : Database(schema)
{
    public IReadOnlyList<TableSet> Sets { get; } = [new(schema, "a"), new(schema, "b"), new(schema, "c")];
}
