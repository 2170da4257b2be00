using System.Buffers.Binary;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol;

/// <summary>
/// The replicated clock of a group, also called the agreed time: the highest timestamp that a leader has attached to an applied command, in
/// Unix milliseconds (docs/protocol/groups.md#agreed-time). It is equal on all members at the same log index, and is included in snapshots.
/// </summary>
/// <remarks>
/// <para>The leader normally stamps commands with the voters' wall time. If their wall clocks are set back, this clock is <i>ahead</i> of
/// them, and reacts in one of three ways:</para>
/// <list type="bullet">
/// <item>By default, it runs at 90% of real time until the wall clocks catch up (<see cref="GetMinTimestamp"/>).</item>
/// <item>With <see cref="FollowsWallClock"/>, it <i>pauses</i> if it is slightly ahead.</item>
/// <item>With that option, it <i>rewinds</i> if it is far ahead: only a flag in the leader's timestamp lets it jump backward.</item>
/// </list>
/// <para>Every <c>now</c> parameter and every <c>TimeSpan?</c> field is a local monotonic time, which is not replicated.</para>
/// </remarks>
internal sealed class AgreedClock
{
    /// <summary>The size of the timestamp that precedes each command.</summary>
    public const int TimestampLength = sizeof(long);

    /// <summary>The end of the year 9999, which is the latest time that .NET can represent.</summary>
    public const long MaxTimestamp = 253_402_300_799_999;

    /// <summary>The feature level (state machine version) that must be active before the clock can rewind.</summary>
    public const int RewindLevel = 2;

    /// <summary>
    /// The clock pauses if it is ahead by at most this much, and rewinds otherwise. The value covers the clock skew that is tolerated between
    /// nodes, so ordinary skew never forces a group to upgrade to <see cref="RewindLevel"/>.
    /// </summary>
    private const long MaxPauseMs = 50_000;

    private const long RewindFlag = 1L << 62;

    // How long this clock must be ahead before it pauses or rewinds. The delays filter out brief backward jumps of the voters' wall clocks.
    private static readonly TimeSpan PauseDelay = TimeSpan.FromSeconds(5), RewindDelay = TimeSpan.FromSeconds(30);

    private long _extrapolationBase; // the agreed time from which GetMinTimestamp extrapolates
    private TimeSpan? _extrapolationStartedAt; // when that time was observed
    private TimeSpan? _aheadSince; // null unless this clock is ahead of the voters' wall clocks; comparisons with null are false
    private TimeSpan? _farAheadSince; // null unless this clock is ahead by more than MaxPauseMs

    /// <summary>An id that is hashed into the group id if the group's commands have timestamps.</summary>
    public static UniqueId Signature { get; } = UniqueId.From("mosaik.net/groups/agreed-time/1");

    /// <summary>The agreed time in Unix milliseconds, or zero before the first command is applied.</summary>
    public long Time { get; private set; }

    /// <summary>Whether this clock pauses or rewinds when it is ahead. State machines that store absolute times need this.</summary>
    public bool FollowsWallClock { get; init; }

    /// <summary>Whether <see cref="RewindLevel"/> is active.</summary>
    public bool MayRewind { get; set; }

    public static long ClearRewindFlag(long timestamp) => timestamp & ~RewindFlag;

    public static bool TryRead(ref ReadOnlySpan<byte> entry, out long timestamp)
    {
        if (!BinaryPrimitives.TryReadInt64LittleEndian(entry, out timestamp) || ClearRewindFlag(timestamp) is < 0 or > MaxTimestamp)
            return false;
        entry = entry[TimestampLength..];
        return true;
    }

    /// <summary>Copies commands and fills in their timestamp placeholders. Only the leader calls it.</summary>
    public static ReadOnlyMemory<byte>[] AddTimestamps(ReadOnlySpan<ReadOnlyMemory<byte>> commands, long timestamp)
    {
        var stampedCommands = new ReadOnlyMemory<byte>[commands.Length];
        for (var i = 0; i < stampedCommands.Length; i++)
        {
            // With the kind byte in front, the copy becomes a log entry without being copied again.
            byte[] entry = [(byte)EntryKind.Command, .. commands[i].Span];
            var copy = entry.AsMemory(1);
            BinaryPrimitives.WriteInt64LittleEndian(copy.Span, timestamp);
            stampedCommands[i] = copy;
        }

        return stampedCommands;
    }

    /// <summary>The timestamp that a leader assigns when the quorum's clocks show <paramref name="wallTime"/>.</summary>
    public long GetNextTimestamp(long wallTime, TimeSpan now)
    {
        wallTime = Math.Clamp(wallTime, 0, MaxTimestamp);

        // Flag every command until the first flagged command is applied. A command without the flag would move the clock forward to the
        // wrong time again.
        if (MayRewind && NeedsRewind(now))
            return wallTime | RewindFlag;
        var isPaused = now - _aheadSince >= PauseDelay && Time - wallTime <= MaxPauseMs;
        return Math.Min(Math.Max(wallTime, isPaused ? Time : GetMinTimestamp(now)), MaxTimestamp);
    }

    /// <summary>
    /// Tracks how long this clock has been ahead of the voters' wall clocks. <paramref name="maxQuorumOffset"/> is an upper bound on a quorum's
    /// clock offsets (Unix time minus local monotonic time), or null if there are too few samples.
    /// </summary>
    public void TrackSkew(long? maxQuorumOffset, TimeSpan now)
    {
        if (!FollowsWallClock)
            return;

        if (maxQuorumOffset is not { } quorumOffset)
        {
            // Keep _aheadSince, so that a paused clock stays paused. Otherwise the clock would jump ahead by the length of the pause.
            _farAheadSince = null;
            return;
        }

        // Compare the clocks by their offsets from the local monotonic time.
        var isAhead = QuorumClock.ToOffset(GetMinTimestamp(now), now) - quorumOffset > QuorumClock.ToleranceMs;
        var isFarAhead = QuorumClock.ToOffset(Time, now) - quorumOffset > MaxPauseMs;
        _aheadSince = isAhead ? _aheadSince ?? now : null;
        _farAheadSince = isFarAhead ? _farAheadSince ?? now : null;
    }

    /// <summary>Whether this clock has been far ahead for longer than the voters' wall clocks take to be sampled again after a jump.</summary>
    public bool IsFarAhead(TimeSpan now) => now - _farAheadSince >= PauseDelay;

    public bool NeedsRewind(TimeSpan now) => now - _farAheadSince >= RewindDelay;

    /// <summary>
    /// Moves the clock to the timestamp of the command that is about to be applied. An earlier timestamp is ignored unless it has the
    /// rewind flag.
    /// </summary>
    public void Advance(long timestamp, TimeSpan now)
    {
        if (timestamp <= Time) // never true with the rewind flag, which is a high bit
            return;
        if (timestamp >= RewindFlag)
            Reset();
        Time = ClearRewindFlag(timestamp);

        // Restart the extrapolation if the clock has overtaken it, or if the clock is paused and the extrapolation must not run ahead.
        // Unlike GetNextTimestamp, this method has no wall time, so it relies on TrackSkew to know whether the clock is far ahead.
        var isPaused = _farAheadSince is null && _aheadSince is { } aheadSince && now - aheadSince >= PauseDelay;
        if (Time > GetMinTimestamp(now) || isPaused)
            (_extrapolationBase, _extrapolationStartedAt) = (Time, now);
    }

    public void Reset()
    {
        Time = _extrapolationBase = 0;
        _extrapolationStartedAt = _aheadSince = _farAheadSince = null;
    }

    public ReadOnlyMemory<byte> Save()
    {
        var bytes = new byte[TimestampLength];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, Time);
        return bytes;
    }

    /// <summary>Restores the time from a snapshot.</summary>
    /// <exception cref="MosaikDecodeException">The bytes are not a valid timestamp.</exception>
    public void Load(ReadOnlySpan<byte> bytes, TimeSpan now)
    {
        if (!TryRead(ref bytes, out var time) || !bytes.IsEmpty || time > MaxTimestamp)
            throw new MosaikDecodeException("the snapshot lacks the group's time", 0);
        Reset();
        Advance(time, now);
    }

    /// <summary>
    /// The lowest timestamp that a leader may assign. It advances at 90% of real time, so that entries still expire while the voters' wall
    /// clocks are behind this clock.
    /// </summary>
    private long GetMinTimestamp(TimeSpan now) =>
        _extrapolationStartedAt is { } observedAt ? _extrapolationBase + ((now - observedAt).Ticks / TimeSpan.TicksPerMillisecond * 9 / 10) : 0;
}
