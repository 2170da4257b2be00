using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.IO.Hashing;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Adapts a collection's <see cref="Replica"/> to the state machine interface of a Raft group. The reply to a command is whether its
/// condition held, as for a compare-and-swap.
/// </summary>
/// <param name="signature">A fingerprint of the collection's definition.</param>
/// <param name="sync">Brings lagging members up to date.</param>
/// <param name="replica">This node's copy of the collection.</param>
/// <param name="requiresExtendedPeers">Whether to reject members without the .NET protocol extensions, such as Rust nodes.</param>
/// <param name="getPreference">Returns how willing this node is to lead.</param>
[WireName("mosaik::collections::Machine")]
internal sealed class CollectionMachine(
    UniqueId signature, CollectionSync sync, Replica replica, bool requiresExtendedPeers, Func<LeadershipPreference> getPreference)
    : IStateMachine<byte[], Unit, Unit, bool>, IBuiltInMachine<byte[]>, IResettable, IFeatureLevels<byte[]>
{
    public UniqueId Signature => signature;

    /// <summary>The values that the replica has copied out of applied commands. The Raft log shares these bytes to save memory.</summary>
    public List<SharedValue> CopiedValues { get; } = replica.Core.CopiedValues = [];

    public long? StateBytes => replica.HeapBytes;

    /// <summary>Republishes the state with a higher revision after a restore, so that the revisions of discarded writes are not reused.</summary>
    public RestoreRule RestoreRule => new(skip => replica.PublishState(replica.Core.Freeze(skip.Target.Index.Value)));

    public InPlaceApplier<bool> InPlaceApplier => field ??= ApplyInPlace;

    public Func<ISyncScheme> SyncSchemeFactory => sync.CreateScheme;

    public int MaxFeatureLevel => 2; // the newest version of this state machine's behavior

    public IStateSync StateSync => sync;

    public LeadershipPreference Preference => getPreference();

    public bool RequiresExtendedPeers => requiresExtendedPeers;

    public IDatumCodec<byte[]> CommandCodec => Driver.CommandCodec.Instance;

    public bool Apply(byte[] command, in ApplyContext context)
    {
        var conditionHeld = false;
        ApplyInPlace([command], new Span<bool>(ref conditionHeld), context);
        return conditionHeld;
    }

    /// <summary>Applies commands directly from the log's memory, without copying them first.</summary>
    public void ApplyInPlace(ReadOnlySpan<ReadOnlyMemory<byte>> commands, Span<bool> replies, in ApplyContext context) =>
        replica.Apply(commands, new LogCursor(context.Term, context.Committed.Index.Next), replies);

    /// <summary>Empties the replica. Called only for a collection with a quorum, when this member discards its log to adopt another.</summary>
    public void Reset() => replica.Install(items: default, LogCursor.Zero, new PendingSnapshotInstall(default, []));

    /// <summary>Releases the items to free memory for an incoming snapshot.</summary>
    public bool TryUnload() => replica.TryUnload();

    public IEnumerable<int> HashState(XxHash3 hash) => ItemSnapshotStore.Hash(hash, replica.Core.FreezeItems());

    /// <summary>A snapshot request is not application data, so a log with only such commands may be discarded in a conflict.</summary>
    public bool IsHousekeeping(ReadOnlySpan<byte> command) => command is [var tag, ..] && tag == replica.Core.SnapshotCommandTag;

    public bool IsKeepAlive(ReadOnlySpan<byte> command, IDatumCodec<byte[]> codec) => IsHousekeeping(command);

    public int GetFeatureLevel(ReadOnlySpan<byte> command, IDatumCodec<byte[]> codec) => 1; // level 2 adds a read-only mode, but no commands

    public Unit Query(Unit query) => query; // readers use the published state

    public bool IsWellFormed(ReadOnlySpan<byte> command) => replica.Core.IsWellFormed(command);
}

/// <summary>
/// Configures a collection's group to bring lagging members up to date with snapshots. The signature is a fingerprint of the snapshot
/// settings, on which all members must agree.
/// </summary>
internal sealed class CollectionSync(UniqueId signature, Replica replica, SnapshotSyncOptions options) : IStateSync
{
    public UniqueId Signature => signature;

    public ISyncScheme CreateScheme() => new SnapshotScheme(replica, options);
}

/// <summary>
/// A pass-through codec: collection handles encode their commands themselves, and the state machine parses them when it applies them.
/// </summary>
internal sealed class CommandCodec : IDatumCodec<byte[]>
{
    public static CommandCodec Instance { get; } = new();

    public void Encode(byte[] datum, IBufferWriter<byte> writer) => writer.Write(datum);

    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out byte[] datum)
    {
        datum = payload.ToArray(); // stored items retain the array
        return true;
    }
}
