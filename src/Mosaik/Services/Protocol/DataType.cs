using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Services.Protocol;

/// <summary>Describes a replicated data type to the node and the CLI (docs/architecture.md#adding-a-data-type).</summary>
/// <param name="Name">The name in announcements, data directories and metrics.</param>
/// <param name="Roles">The role of each type argument in a layout and in an export, such as "key" and "value".</param>
internal record DataType(string Name, params string[] Roles)
{
    /// <summary>The name of the public class, for status reports.</summary>
    public string Title { get; init; } = Name;

    /// <summary>What both sides of a network partition could do without a quorum. Null allows <see cref="Safety.Available"/>.</summary>
    public string? PartitionHazard { get; init; }

    /// <summary>Whether commands carry the leader's time.</summary>
    public bool AgreesOnTime { get; init; }

    /// <summary>Whether values use JSON on a node whose default format is postcard.</summary>
    public bool PrefersJson { get; init; }

    /// <summary>The snapshot settings of the state machine, whose name is part of the group id.</summary>
    public SnapshotSync Sync { get; init; } = new(typeof(Unit)) { MachineName = Name };

    /// <summary>Returns the signature of the state machine, for an instance with these wire names of its type arguments.</summary>
    public virtual UniqueId SignatureOf(StoreId store, string[] types) => types.Aggregate(UniqueId.From(Name), static (id, type) => id.Derive(type));

    public virtual UniqueId SyncSignatureOf(string[] types) => Sync.Signature;

    /// <summary>Returns the description of an instance, from which the CLI learns the type arguments.</summary>
    public virtual string LabelOf(StoreId store, string[] types) => $"{Name} of {string.Join(", ", types)}";

    /// <summary>Creates an empty replica into which the CLI replays a data directory, or returns null if the type has none.</summary>
    public virtual OfflineReplica? CreateOfflineReplica() => null;

    /// <summary>Returns the group id of an instance before the safety mode is added.</summary>
    public GroupId BaseIdOf(StoreId store, string[] types, ReplicationOptions options)
    {
        var signature = SignatureOf(store, types);
        return GroupIdentity.IdOf(
            GroupKey.FromName(store, options.Secret), new ConsensusOptions(), AgreesOnTime ? signature.Derive(AgreedClock.Signature) : signature,
            SyncSignatureOf(types), options.Tickets, Safety.Available);
    }

    public DatumFormat FormatOf(DatumFormat? chosen, DatumFormat nodeDefault) => chosen ?? (PrefersJson && nodeDefault.IsPostcard ? DatumFormat.Json() : nodeDefault);

    /// <summary>Returns the validated options of an instance's group, which include all shared options.</summary>
    public GroupOptions GroupOptionsOf(string name, ReplicationOptions options, Safety nodeDefault)
    {
        var safety = options.HasExplicitSafety.Value ? options.Safety : nodeDefault;
        OptionCheck.Require(
            PartitionHazard is null || safety != Safety.Available, nameof(options.Safety),
            $"must be Majority or Strict for the {Name.Replace('-', ' ')} \"{name}\", or both sides of a network partition could {PartitionHazard}. "
            + "Set Mosaik:Replicas (NetworkOptions.Replicas) to the number of voting replicas: usually 3, or 1 for a single process");
        var group = (options as GroupOptions ?? new GroupOptions(options)) with { Safety = safety, AgreesOnTime = AgreesOnTime, Format = DatumFormat.Postcard, IsNamed = true };
        group.Validate();
        return group;
    }
}

/// <summary>A replica without a group. It loads the chunks of a snapshot, and applies commands at their agreed Unix time in milliseconds.</summary>
internal sealed record OfflineReplica(Action<Queue<ReadOnlyMemory<byte>>> Load, Action<ReadOnlySpan<byte>, long> Apply, Func<ExportedState> Export);

/// <summary>The content of a replica at one moment, with an upper bound of the number of items.</summary>
internal sealed record ExportedState(int Count, IEnumerable<ExportedItem> Items);

/// <summary>An item of an export.</summary>
/// <param name="Parts">One encoded part for each of <see cref="DataType.Roles"/>. A further part is a JSON object with more fields.</param>
/// <param name="ExpiresAt">The Unix time in milliseconds at which the item expires, or 0.</param>
internal sealed record ExportedItem(byte[][] Parts, long ExpiresAt);
