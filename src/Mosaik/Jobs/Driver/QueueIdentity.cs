using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Jobs.Driver;

/// <summary>What the group id of a work queue is derived from (docs/protocol/jobs.md#identity).</summary>
/// <param name="Name">The name of the queue.</param>
/// <param name="Secret">Its secret, or null.</param>
/// <param name="Type">The wire name of the format or, with postcard, of the payload type.</param>
internal sealed record QueueIdentity(string Name, UniqueId? Secret, string Type)
{
    public const string MachineName = "mosaik::jobs", LabelPrefix = "work-queue of ";

    // The log duplicates the payloads in the backlog, so little of it is retained.
    public static SnapshotSync Sync { get; } = new(typeof(Unit)) { MachineName = MachineName, RetainedCommands = 10_000, RetainedBytes = 16 * 1024 * 1024 };

    /// <summary>Queues and collections share their names, so a map that becomes a queue is refused like any other change of kind.</summary>
    public GroupKey Key => CollectionKind.KeyOf(StoreId.From(Name), Secret);

    public UniqueId Signature => UniqueId.From("mosaik.net/jobs/1").Derive(Type);

    /// <summary>The group id before the safety mode is added.</summary>
    public GroupId BaseId => GroupIdentity.IdOf(Key, new ConsensusOptions(), Signature.Derive(AgreedClock.Signature), Sync.Signature, [], Safety.Available);
}
