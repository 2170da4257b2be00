using System.IO.Hashing;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft.Verifying;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol;

/// <summary>Applies consecutive encoded commands. The buffers are immutable, so the state machine may keep references to them.</summary>
internal delegate void InPlaceApplier<TReply>(ReadOnlySpan<ReadOnlyMemory<byte>> commands, Span<TReply> replies, in ApplyContext context);

/// <summary>The part of <see cref="IBuiltInMachine{TCommand}"/> that does not depend on the command type.</summary>
internal interface IBuiltInMachine
{
    /// <summary>
    /// The estimated heap size of the state, in bytes. It counts against the node's quota, and is read after every event loop iteration.
    /// Null exempts the state from the quota.
    /// </summary>
    long? StateBytes { get; }

    /// <summary>How the state machine avoids issuing a number twice after a restore or recovery; null if it needs no such step.</summary>
    RestoreRule? RestoreRule { get; }

    /// <summary>The estimated size of the deletion markers that are kept for the change feed, in bytes.</summary>
    long TombstoneBytes => 0;

    /// <summary>
    /// The immutable values that the state machine has copied out of the commands that it just applied, in command order. To save
    /// memory, the log references these copies instead of keeping the same bytes twice. The log then clears the list.
    /// </summary>
    List<SharedValue>? CopiedValues => null;

    /// <summary>Applies commands directly from the log's memory. If this is null, the group decodes them first.</summary>
    InPlaceApplier<bool>? InPlaceApplier => null;

    /// <summary>Creates a catch-up protocol of the type's own, each time the node joins a group. Null selects log replay or snapshots.</summary>
    Func<ISyncScheme>? SyncSchemeFactory => null;

    /// <summary>
    /// Set by a state machine that stores absolute times (see <see cref="AgreedClock.FollowsWallClock"/>), which must tolerate decreasing
    /// timestamps. The leader calls it when the group's clock is far ahead of real time. It should submit a command, because only a
    /// command's timestamp can set the clock back.
    /// </summary>
    Action? ClockRewindHandler => null;

    /// <summary>
    /// Returns whether an encoded command stores no application data. If two independently created logs (histories) of a group conflict, a
    /// log that contains only such commands is discarded in favor of the other log.
    /// </summary>
    bool IsHousekeeping(ReadOnlySpan<byte> command);

    /// <summary>
    /// Discards the state's data to free memory until a snapshot is loaded. Returns false if that would not free enough to be worthwhile.
    /// </summary>
    bool TryUnload() => false;

    /// <summary>
    /// Returns the work of adding the state to a hash: each element is a number of processed bytes. Commands after the first element must not
    /// affect the result, and equal states must give equal hashes. The default hashes the snapshot.
    /// </summary>
    IEnumerable<int> HashState(XxHash3 hash) => StateHasher.Append(hash, ((ISnapshotable)this).Save());

    /// <summary>Announces the start and the end of a member's start from its disk. No caller needs the states in between.</summary>
    void SetReplaying(bool isReplaying)
    {
        // Only a data type for which publishing a state is expensive must react.
    }

    /// <summary>Announces that the next snapshot repairs the state, and can therefore change data without changing its revision.</summary>
    void OnRepairStarting()
    {
        // Only a data type whose readers rely on revisions must react.
    }
}

/// <summary>
/// The contract that the state machine of every built-in data type must implement (docs/internals/architecture.md#adding-a-data-type).
/// The members for the size, housekeeping, keep-alives and restores have no default, because a wrong answer would go unnoticed.
/// </summary>
internal interface IBuiltInMachine<TCommand> : IBuiltInMachine
{
    /// <summary>Whether a command also occurs while the application is idle, as a lease renewal does. It causes no backup upload.</summary>
    bool IsKeepAlive(ReadOnlySpan<byte> command, IDatumCodec<TCommand> codec);
}
