using System.Globalization;
using System.Runtime.InteropServices;
using Mosaik.Discovery.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>
/// The version of a peer entry, which consists of the start time of the node's process and the time of the entry's last
/// change.
/// </summary>
/// <remarks>
/// Versions are ordered by start time, then by update time. Comparisons use the raw integers, and the <see cref="DateTimeOffset"/>
/// properties are for display. When a node's clock jumps, the node increases the start time and resets the update time, as if it had
/// restarted. After a backward jump, the start time can therefore be later than the update time.
/// </remarks>
/// <param name="Start">The start time of the process, in milliseconds since the Unix epoch.</param>
/// <param name="Update">
/// The time of the last change, in milliseconds since the Unix epoch. During a burst of changes it can run ahead of the
/// clock.
/// </param>
[StructLayout(LayoutKind.Auto)]
public readonly partial record struct PeerVersion(long Start, long Update) : IComparable<PeerVersion>
{
    private const long MillisecondsPerWeek = 7L * 24 * 60 * 60 * 1000;

    /// <summary>The start time of the process, or the Unix epoch if <see cref="Start"/> is out of range.</summary>
    public DateTimeOffset StartedAt => ToTime(Start);

    /// <summary>The time of the last change, or the Unix epoch if <see cref="Update"/> is out of range.</summary>
    public DateTimeOffset UpdatedAt => ToTime(Update);

    /// <summary>Returns whether this version is strictly greater than another version.</summary>
    /// <param name="other">The other version.</param>
    /// <returns>True if this version is newer.</returns>
    public bool IsNewerThan(PeerVersion other) => CompareTo(other) > 0;

    /// <summary>Compares two versions by <see cref="Start"/>, then by <see cref="Update"/>.</summary>
    /// <param name="other">The other version.</param>
    /// <returns>Negative, zero or positive.</returns>
    public int CompareTo(PeerVersion other) =>
        Start != other.Start ? Start.CompareTo(other.Start) : Update.CompareTo(other.Update);

    /// <summary>Returns the time since the process started. The result is never negative.</summary>
    /// <param name="now">The current time.</param>
    /// <returns>The uptime.</returns>
    public TimeSpan UptimeAt(DateTimeOffset now) => TimeMath.Max(now - StartedAt, TimeSpan.Zero);

    /// <summary>Returns the version in the format <c>start.update</c>.</summary>
    /// <returns>The string.</returns>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Start}.{Update}");

    /// <summary>Returns <see cref="Update"/> modulo one week, as a short form for logs.</summary>
    /// <returns>The string.</returns>
    public string ToShortString() => (Update % MillisecondsPerWeek).ToString(CultureInfo.InvariantCulture);

    /// <summary>
    /// The version that an observer (a read-only node) uses in catalog syncs. It dates from 1970, so peers discard the entry as expired.
    /// </summary>
    internal static PeerVersion ObserverVersion => new(1, 1);

    internal static PeerVersion CreateInitial(long nowMs) => new(nowMs, nowMs);

    /// <summary>Returns the next version, which is greater than this one even if the clock has moved back.</summary>
    internal PeerVersion GetNext(long nowMs) => new(Start, Saturating.Add(Math.Max(Update, nowMs), 1));

    /// <summary>
    /// Returns the version to use as if the process had restarted: a greater start time, and the current time as the update time. The
    /// result is always newer, even if the update time decreases, because start times are compared first.
    /// </summary>
    internal PeerVersion GetNextAfterRestart(long nowMs) => new(Math.Max(Saturating.Add(Start, 1), nowMs), nowMs);

    internal bool IsStale(long nowMs, long purgeAfterMs) => Update < Saturating.Subtract(nowMs, purgeAfterMs);

    internal void Write(ref PostcardWriter writer)
    {
        writer.WriteInt64(Start);
        writer.WriteInt64(Update);
    }

    internal static bool TryRead(scoped ref PostcardReader reader, out PeerVersion version)
    {
        long update = 0;
        var success = reader.TryReadInt64(out var start) && reader.TryReadInt64(out update);
        version = new PeerVersion(start, update);
        return success;
    }

    private static DateTimeOffset ToTime(long milliseconds) =>
        milliseconds >= DateTimeOffset.MinValue.ToUnixTimeMilliseconds()
        && milliseconds <= DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()
            ? DateTimeOffset.FromUnixTimeMilliseconds(milliseconds)
            : DateTimeOffset.UnixEpoch;
}
