using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Services.Protocol;

namespace Mosaik.Tables.Protocol;

/// <summary>Describes tables as a kind of collection (docs/protocol/tables.md). The Rust implementation has no tables.</summary>
internal sealed record TableKind()
    : CollectionKind(Name: "table", SignaturePrefix: "mosaik.net/collections/table/1", StateMachineName: "", Roles: ["key", "value"])
{
    public static TableKind Instance { get; } = new()
    {
        DisplayName = "Table",
        PartitionHazard = "commit conflicting transactions",
        UsesLeaderTimestamps = true,
        PrefersJson = true,
        Sync = new(typeof(Unit)) { MachineName = "mosaik::collections::Table" },
    };

    public override UniqueId ComputeSyncSignature(string[] types) => Sync.Signature;

    public override OfflineReplica CreateOfflineReplica()
    {
        var table = new TableCore(TableLimits.Default);
        return new(table.Load, (command, time) => table.Apply(command, term: 0, time), () => Export(table.Freeze().Items));
    }

    // Null leaves a row out of an export. Ephemeral rows (Owner is not 0) are left out, because they belong to a running process.
    protected override long? GetExpiry(StoredItem item) => item is TableItem { Owner: 0 } row ? row.ExpiresAt : null;
}
