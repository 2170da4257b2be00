using System.Buffers.Binary;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol;

/// <summary>
/// The replicated clock of a group: the highest timestamp that a leader has attached to an applied command, in Unix milliseconds
/// (docs/protocol/groups.md#agreed-time).
/// </summary>
/// <remarks>
/// <see cref="Time"/> is part of the replicated state. It is equal on all members at the same log index, and is included in snapshots.
/// </remarks>
internal sealed class AgreedClock
{
    /// <summary>The size of the timestamp that precedes each command.</summary>
    public const int Length = sizeof(long);

    /// <summary>The end of the year 9999, which is the latest time that .NET can represent.</summary>
    public const long MaxTimestamp = 253_402_300_799_999;

    // A lower bound for the agreed time, and the local monotonic time at which it was observed.
    private long _known;
    private TimeSpan? _knownAt;

    /// <summary>An id that is hashed into the signature of every state machine whose commands have timestamps.</summary>
    public static UniqueId Signature { get; } = UniqueId.From("mosaik.net/groups/agreed-time/1");

    /// <summary>The timestamp of the last applied command.</summary>
    public long Time { get; private set; }

    /// <summary>Reads the timestamp at the start of an entry, and advances past it.</summary>
    public static bool TryRead(ref ReadOnlySpan<byte> entry, out long stamp)
    {
        if (!BinaryPrimitives.TryReadInt64LittleEndian(entry, out stamp) || stamp is < 0 or > MaxTimestamp)
            return false;
        entry = entry[Length..];
        return true;
    }

    /// <summary>Copies commands and fills in their timestamp placeholders. Only the leader calls it.</summary>
    /// <param name="commands">The commands.</param>
    /// <param name="wall">This node's wall clock, in Unix milliseconds.</param>
    /// <param name="now">This node's monotonic time.</param>
    public ReadOnlyMemory<byte>[] Stamp(ReadOnlySpan<ReadOnlyMemory<byte>> commands, long wall, TimeSpan now)
    {
        var stamp = Math.Min(Math.Max(wall, Floor(now)), MaxTimestamp);
        var stamped = new ReadOnlyMemory<byte>[commands.Length];
        for (var i = 0; i < stamped.Length; i++)
        {
            var copy = commands[i].ToArray();
            BinaryPrimitives.WriteInt64LittleEndian(copy, stamp);
            stamped[i] = copy;
        }

        return stamped;
    }

    /// <summary>Advances the clock to the timestamp of the command that is about to be applied.</summary>
    public void Advance(long stamp, TimeSpan now)
    {
        if (stamp <= Time)
            return;
        Time = stamp;
        if (stamp > Floor(now))
            (_known, _knownAt) = (stamp, now);
    }

    public void Reset() => (Time, _known, _knownAt) = (0, 0, null);

    /// <summary>Serializes the time for a snapshot.</summary>
    public ReadOnlyMemory<byte> Save()
    {
        var saved = new byte[Length];
        BinaryPrimitives.WriteInt64LittleEndian(saved, Time);
        return saved;
    }

    /// <summary>Restores the time from a snapshot.</summary>
    /// <exception cref="MosaikDecodeException">The bytes are not a valid timestamp.</exception>
    public void Load(ReadOnlySpan<byte> saved, TimeSpan now)
    {
        if (!TryRead(ref saved, out var time) || !saved.IsEmpty)
            throw new MosaikDecodeException("the snapshot lacks the group's time", 0);
        Reset();
        Advance(time, now);
    }

    /// <summary>
    /// Returns the lowest timestamp that a leader may assign. This bound advances at 90% of real time, so that data with a time to live
    /// still expires when the leader's wall clock is behind.
    /// </summary>
    private long Floor(TimeSpan now) => _knownAt is { } at ? _known + ((now - at).Ticks / TimeSpan.TicksPerMillisecond * 9 / 10) : 0;
}
