using System.Buffers.Binary;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol;

/// <summary>
/// The time on which members agree: the greatest that a leader has written before a command (docs/protocol/groups.md#agreed-time).
/// In milliseconds since 1970.
/// </summary>
/// <remarks><see cref="Time"/> is part of the replicated state: equal on all members at one index, and saved with the machine.</remarks>
internal sealed class AgreedClock
{
    /// <summary>The bytes before each command.</summary>
    public const int Length = sizeof(long);

    /// <summary>The end of the year 9999, beyond which .NET has no dates.</summary>
    public const long Latest = 253_402_300_799_999;

    // The agreed time was at least this at that moment of the local, monotonic clock.
    private long _known;
    private TimeSpan? _knownAt;

    /// <summary>Makes the machine's signature that of one with such commands.</summary>
    public static UniqueId Signature { get; } = UniqueId.From("mosaik.net/groups/agreed-time/1");

    /// <summary>That of the last command that was applied.</summary>
    public long Time { get; private set; }

    /// <summary>Takes the time off an entry.</summary>
    public static bool TryRead(ref ReadOnlySpan<byte> entry, out long stamp)
    {
        if (!BinaryPrimitives.TryReadInt64LittleEndian(entry, out stamp) || stamp is < 0 or > Latest)
            return false;
        entry = entry[Length..];
        return true;
    }

    /// <summary>On the leader: copies of commands, with the time in the place that their callers have left for it.</summary>
    /// <param name="commands">The commands.</param>
    /// <param name="wall">What this node's clock says.</param>
    /// <param name="now">Its monotonic time.</param>
    public ReadOnlyMemory<byte>[] Stamp(ReadOnlySpan<ReadOnlyMemory<byte>> commands, long wall, TimeSpan now)
    {
        var stamp = Math.Min(Math.Max(wall, Floor(now)), Latest);
        var stamped = new ReadOnlyMemory<byte>[commands.Length];
        for (var i = 0; i < stamped.Length; i++)
        {
            var copy = commands[i].ToArray();
            BinaryPrimitives.WriteInt64LittleEndian(copy, stamp);
            stamped[i] = copy;
        }

        return stamped;
    }

    /// <summary>A command with this time is about to be applied.</summary>
    public void Advance(long stamp, TimeSpan now)
    {
        if (stamp <= Time)
            return;
        Time = stamp;
        if (stamp > Floor(now))
            (_known, _knownAt) = (stamp, now);
    }

    /// <summary>The machine begins anew.</summary>
    public void Reset() => (Time, _known, _knownAt) = (0, 0, null);

    /// <summary>The time as it is now.</summary>
    public ReadOnlyMemory<byte> Save()
    {
        var saved = new byte[Length];
        BinaryPrimitives.WriteInt64LittleEndian(saved, Time);
        return saved;
    }

    /// <summary>Replaces it by a saved one.</summary>
    /// <exception cref="MosaikDecodeException">The bytes are none that were saved.</exception>
    public void Load(ReadOnlySpan<byte> saved, TimeSpan now)
    {
        if (!TryRead(ref saved, out var time) || !saved.IsEmpty)
            throw new MosaikDecodeException("the snapshot lacks the group's time", 0);
        Reset();
        Advance(time, now);
    }

    /// <summary>
    /// Under a leader whose clock is behind, time must not stand still, or nothing would expire until that has caught up: it goes on at
    /// nine tenths of its speed.
    /// </summary>
    private long Floor(TimeSpan now) => _knownAt is { } at ? _known + ((now - at).Ticks / TimeSpan.TicksPerMillisecond * 9 / 10) : 0;
}
