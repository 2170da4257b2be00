using System.Runtime.InteropServices;

namespace Mosaik.Discovery.Protocol.Entries;

/// <summary>Another process that has responded with this node's identity.</summary>
/// <param name="Where">Its address, for display.</param>
/// <param name="WasFirst">Whether it was started before this one.</param>
internal sealed record Twin(string Where, bool WasFirst);

/// <summary>The actions to take after a probe for a duplicate.</summary>
/// <param name="Overtake">The version that the local entry must supersede, if any.</param>
/// <param name="Report">Whether to log the conflict.</param>
/// <param name="IsOver">Whether a previously detected duplicate has disappeared.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct IdentityVerdict(PeerVersion? Overtake, bool Report, bool IsOver);

/// <summary>
/// Handles entries with the local id that this process did not sign. They come either from an earlier run or from a duplicate, which is
/// another process with the same key.
/// </summary>
/// <remarks>
/// <para>To distinguish the two, the driver probes the entry's addresses. No response indicates an earlier run. If that run's clock was
/// ahead, its version is newer and the local entry supersedes it. This happens at most once per announce interval and three times in total,
/// after which an unreachable duplicate is assumed.</para> <para>If a duplicate responds, both processes log the conflict once a minute and
/// probe again every 5 s. The process that started first keeps the identity, and supersedes the other's entry.</para>
/// </remarks>
internal sealed class IdentityGuard(DiscoveryOptions options)
{
    /// <summary>How many times the local entry may supersede a version of unknown origin.</summary>
    public const int MaxOvertakes = 3;

    /// <summary>The minimum time between probes.</summary>
    public static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan ReportInterval = TimeSpan.FromMinutes(1);

    private PeerVersion _found = new(long.MinValue, long.MinValue);
    private bool _isLooking;
    private bool _isDue;
    private TimeSpan? _lookedAt;
    private TimeSpan? _overtookAt;
    private TimeSpan? _reportedAt;
    private int _overtakes;

    /// <summary>The other process; null if none is known.</summary>
    public Twin? Twin { get; private set; }

    /// <summary>The time of the next probe, or null if none is scheduled.</summary>
    public TimeSpan? NextLook => _isLooking || (Twin is null && !_isDue) ? null : _lookedAt + LookInterval;

    /// <summary>Called when an entry from another process is found or the next probe is due.</summary>
    /// <returns>True if the driver must probe now and then call <see cref="OnLooked"/>.</returns>
    public bool TryBeginLook(PeerVersion? found, TimeSpan now)
    {
        if (found is { } version && version.IsNewerThan(_found))
            (_found, _isDue) = (version, true);
        if (_isLooking || (_lookedAt is { } at && now - at < LookInterval))
            return false;
        (_isLooking, _isDue) = (true, false);
        return true;
    }

    /// <summary>Evaluates the result of a probe.</summary>
    /// <param name="answer">The process that responded, or null if none did.</param>
    /// <param name="highWater">The greatest version that this process has signed.</param>
    /// <param name="now">Monotonic time.</param>
    public IdentityVerdict OnLooked(Twin? answer, PeerVersion highWater, TimeSpan now)
    {
        _isLooking = false;
        _lookedAt = now;
        var isOver = Twin is not null && answer is null;
        Twin = answer;
        PeerVersion? newer = _found.IsNewerThan(highWater) ? _found : null;
        if (answer is not null)
            return new IdentityVerdict(answer.WasFirst ? null : newer, MayReport(now), IsOver: false);
        if (newer is null || isOver)
            return new IdentityVerdict(newer, Report: false, isOver);
        if (_overtakes >= MaxOvertakes)
            return new IdentityVerdict(null, MayReport(now), IsOver: false);
        if (_overtookAt is { } last && now - last < options.AnnounceInterval)
            return default; // retried when the entry is received again
        _overtakes++;
        _overtookAt = now;
        return new IdentityVerdict(newer, Report: false, IsOver: false);
    }

    private bool MayReport(TimeSpan now)
    {
        if (_reportedAt is { } last && now - last < ReportInterval)
            return false;
        _reportedAt = now;
        return true;
    }
}
