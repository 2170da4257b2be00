using System.Runtime.InteropServices;

namespace Mosaik.Discovery.Protocol.Entries;

/// <summary>Another process that has responded with this node's identity.</summary>
/// <param name="Address">Its address, for display.</param>
/// <param name="StartedFirst">Whether the other process started before this process.</param>
internal sealed record DuplicateNode(string Address, bool StartedFirst);

/// <summary>The actions to take after a probe for a duplicate.</summary>
/// <param name="VersionToSupersede">If not null, this node must publish its entry with a version greater than this version.</param>
/// <param name="ShouldReport">Whether to log the conflict.</param>
/// <param name="IsResolved">Whether a previously detected duplicate has disappeared.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct IdentityDecision(PeerVersion? VersionToSupersede, bool ShouldReport, bool IsResolved);

/// <summary>
/// Handles <i>foreign</i> peer entries: gossiped node descriptions that have this node's id but were not signed by this process. Such an
/// entry is either left over from before a restart, or comes from a duplicate: another running process with the same identity key.
/// </summary>
/// <remarks>
/// <para>To distinguish the two cases, the discovery driver probes the entry's addresses. If nothing responds, the entry is assumed to be a
/// leftover. A leftover can have a higher version than the current entry if the clock was ahead before the restart. This node then
/// supersedes it by publishing an even higher version, at most once per announce interval. If that is needed more than three times, an
/// unreachable duplicate is assumed.</para>
/// <para>If a duplicate responds, both processes log the conflict once a minute and probe again every 5 s. The process that started first
/// keeps the identity, and supersedes the other process's entry.</para>
/// </remarks>
internal sealed class IdentityGuard(DiscoveryOptions options)
{
    /// <summary>How many times this node supersedes a foreign entry whose process does not respond.</summary>
    public const int MaxSupersedes = 3;

    /// <summary>The minimum time between probes.</summary>
    public static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan ReportInterval = TimeSpan.FromMinutes(1);

    private PeerVersion _newestForeignVersion = new(long.MinValue, long.MinValue);
    private bool _isProbing;
    private bool _isProbeDue;
    private TimeSpan? _probedAt;
    private TimeSpan? _supersededAt;
    private TimeSpan? _reportedAt;
    private int _supersedeCount;

    /// <summary>The other process; null if none is known.</summary>
    public DuplicateNode? DuplicateNode { get; private set; }

    /// <summary>The time of the next probe, or null if none is scheduled.</summary>
    public TimeSpan? NextProbeAt => _isProbing || (DuplicateNode is null && !_isProbeDue) ? null : _probedAt + ProbeInterval;

    /// <summary>Called when a foreign entry is found, or with a null version when the next probe is due.</summary>
    /// <returns>True if the driver must probe now and then call <see cref="OnProbeFinished"/>.</returns>
    public bool TryBeginProbe(PeerVersion? foreignVersion, TimeSpan now)
    {
        if (foreignVersion is { } version && version.IsNewerThan(_newestForeignVersion))
        {
            _newestForeignVersion = version;
            _isProbeDue = true;
        }
        if (_isProbing || (_probedAt is { } probedAt && now - probedAt < ProbeInterval))
            return false;
        _isProbing = true;
        _isProbeDue = false;
        return true;
    }

    /// <summary>Evaluates the result of a probe.</summary>
    /// <param name="responder">The process that responded, or null if none did.</param>
    /// <param name="highWaterMark">The greatest version that this process has signed.</param>
    /// <param name="now">Monotonic time.</param>
    public IdentityDecision OnProbeFinished(DuplicateNode? responder, PeerVersion highWaterMark, TimeSpan now)
    {
        _isProbing = false;
        _probedAt = now;
        var isResolved = DuplicateNode is not null && responder is null;
        DuplicateNode = responder;
        PeerVersion? versionToSupersede = _newestForeignVersion.IsNewerThan(highWaterMark) ? _newestForeignVersion : null;
        if (responder is not null)
            return new IdentityDecision(responder.StartedFirst ? null : versionToSupersede, TryBeginReport(now), IsResolved: false);
        if (versionToSupersede is null || isResolved)
            return new IdentityDecision(versionToSupersede, ShouldReport: false, isResolved);

        // Nobody responded, but the foreign entry hides this node's entry. Supersede it, unless that keeps happening.
        if (_supersedeCount >= MaxSupersedes)
            return new IdentityDecision(VersionToSupersede: null, TryBeginReport(now), IsResolved: false);
        if (_supersededAt is { } lastTime && now - lastTime < options.AnnounceInterval)
            return default; // retried when the entry is received again
        _supersedeCount++;
        _supersededAt = now;
        return new IdentityDecision(versionToSupersede, ShouldReport: false, IsResolved: false);
    }

    private bool TryBeginReport(TimeSpan now)
    {
        if (_reportedAt is { } lastTime && now - lastTime < ReportInterval)
            return false;
        _reportedAt = now;
        return true;
    }
}
