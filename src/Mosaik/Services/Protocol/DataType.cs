using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Services.Protocol;

/// <summary>
/// Describes a replicated data type, such as a map or a lock, to the node and the CLI (docs/internals/architecture.md#adding-a-data-type).
/// Each instance is named by a <see cref="StoreId"/> and runs in its own Raft group. This record derives that group's id and options.
/// </summary>
/// <param name="Name">The type's name, as used in peer announcements, data directories and metrics.</param>
/// <param name="Roles">A label for each type argument, such as "key" and "value", for serialization schemas and exports.</param>
internal record DataType(string Name, params string[] Roles)
{
    /// <summary>The name of the public class, for status reports.</summary>
    public string DisplayName { get; init; } = Name;

    /// <summary>
    /// For a type that requires a quorum, the phrase that completes the error message "both sides of a network partition could ...", for
    /// example "grant the same lock". Null if the type also supports <see cref="Safety.Available"/>.
    /// </summary>
    public string? PartitionHazard { get; init; }

    /// <summary>Whether the leader gives each command a timestamp, so that all members apply it with the same time.</summary>
    public bool UsesLeaderTimestamps { get; init; }

    /// <summary>Whether values are serialized as JSON when the node's default format is Postcard, the built-in binary format.</summary>
    public bool PrefersJson { get; init; }

    /// <summary>The settings for sending snapshots to lagging members. Their state machine name is part of the group id.</summary>
    public SnapshotSync Sync { get; init; } = new(typeof(Unit)) { MachineName = Name }; // Unit is a placeholder: MachineName replaces its name

    /// <summary>Hashes the data type and the names of its type arguments. The hash is part of the group id, so all members agree on it.</summary>
    public virtual UniqueId ComputeSignature(StoreId store, string[] types) =>
        types.Aggregate(UniqueId.From(Name), static (id, type) => id.Derive(type));

    /// <summary>Returns the hash of the snapshot settings, which is also part of the group id.</summary>
    public virtual UniqueId ComputeSyncSignature(string[] types) => Sync.Signature;

    /// <summary>Returns a description of an instance. The CLI parses the description to find the type arguments.</summary>
    public virtual string FormatLabel(StoreId store, string[] types) => $"{Name} of {string.Join(", ", types)}";

    /// <summary>Creates an empty replica into which the CLI can replay a data directory, or returns null if that is unsupported.</summary>
    public virtual OfflineReplica? CreateOfflineReplica() => null;

    /// <summary>Returns the group id that an instance has with <see cref="Safety.Available"/>. Other modes derive their ids from it.</summary>
    public GroupId ComputeBaseId(StoreId store, string[] types, ReplicationOptions options)
    {
        var signature = ComputeSignature(store, types);
        var key = GroupKey.FromName(store, options.Secret);
        if (UsesLeaderTimestamps)
            signature = signature.Derive(AgreedClock.Signature);
        return GroupIdentity.ComputeId(key, new ConsensusOptions(), signature, ComputeSyncSignature(types), options.Tickets, Safety.Available);
    }

    public DatumFormat ResolveFormat(DatumFormat? requestedFormat, DatumFormat nodeDefault) =>
        requestedFormat ?? (PrefersJson && nodeDefault.IsPostcard ? DatumFormat.Json() : nodeDefault);

    public GroupOptions CreateGroupOptions(string name, ReplicationOptions options, Safety nodeDefault)
    {
        options.ThrowIfClient();
        var safety = options.IsSafetySet ? options.Safety : nodeDefault;
        if (nodeDefault == Safety.ThisMachine && safety == nodeDefault && options is { IsStored: false, Role: not GroupRole.Learner }) // the file lock needs the files
        {
            OptionCheck.Require(
                PartitionHazard is null, nameof(options.IsStored),
                $"must not be false for the {Name.Replace('-', ' ')} \"{name}\" on a node without Replicas, because only the machine directory gives it one leader");
            safety = Safety.Available;
        }

        OptionCheck.Require(
            PartitionHazard is null || safety != Safety.Available, nameof(options.Safety),
            $"must be Majority or Strict for the {Name.Replace('-', ' ')} \"{name}\", or both sides of a network partition could {PartitionHazard}. "
            + "Set Mosaik:Replicas (NetworkOptions.Replicas) to the number of voting replicas: usually 3, or 1 for a single process. Each needs a DataDirectory");
        var groupOptions = (options as GroupOptions ?? new GroupOptions(options)) with
        {
            Safety = safety,
            AgreesOnTime = UsesLeaderTimestamps,
            Format = DatumFormat.Postcard, // for the commands; ResolveFormat selects the format of the values inside them
            IsIdentifiedByKey = true, // a group with the same name and secret but other ticket validators is a conflict, not an unrelated group
        };
        groupOptions.Validate();
        return groupOptions;
    }
}

/// <summary>
/// A replica that is used without joining a group. <c>Load</c> receives the chunks of a snapshot. <c>Apply</c> receives a command and the
/// command's timestamp in Unix milliseconds.
/// </summary>
internal sealed record OfflineReplica(Action<Queue<ReadOnlyMemory<byte>>> Load, Action<ReadOnlySpan<byte>, long> Apply, Func<ExportedState> Export);

/// <summary>A point-in-time export of a replica. <c>Count</c> is an upper bound on the number of items.</summary>
internal sealed record ExportedState(int Count, IEnumerable<ExportedItem> Items)
{
    /// <summary>The description and the Base64 layout of a database's table, or null if those of the group apply.</summary>
    public (string Description, string Layout)? Schema { get; init; }
}

/// <summary>An item of an export.</summary>
/// <param name="Parts">
/// One encoded value for each entry in <see cref="DataType.Roles"/>, optionally followed by a JSON object with additional fields.
/// </param>
/// <param name="ExpiresAt">The Unix time in milliseconds at which the item expires, or 0 if the item does not expire.</param>
internal sealed record ExportedItem(byte[][] Parts, long ExpiresAt);
