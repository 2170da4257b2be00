using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>Describes databases as a kind of collection (docs/protocol/databases.md). The group id does not depend on the tables.</summary>
internal sealed partial record DatabaseKind()
    : CollectionKind(Name: "database", SignaturePrefix: "mosaik.net/database/1", StateMachineName: "", Roles: ["tables"])
{
    /// <summary>Stands in for type arguments, without which a data type would not share the namespace of collections.</summary>
    public static string[] WireNames { get; } = ["tables"];

    public static DatabaseKind Instance { get; } = new()
    {
        DisplayName = "Database",
        PartitionHazard = "commit conflicting transactions",
        UsesLeaderTimestamps = true,
        PrefersJson = true,
        Sync = new(typeof(Unit)) { MachineName = "mosaik::collections::Database" },
    };

    public override UniqueId ComputeSyncSignature(string[] types) => Sync.Signature;
}
