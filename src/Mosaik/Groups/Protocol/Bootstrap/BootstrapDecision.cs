using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Bootstrap;

/// <summary>The final decision on whether a member may bootstrap its group. Only <see cref="BootstrapCore"/> creates decisions.</summary>
/// <param name="Cause">The rule that has decided.</param>
/// <param name="Reason">
/// A sentence fragment for operators that explains the wait. Null if the member does not wait, or if the Raft status explains the wait.
/// </param>
internal readonly record struct BootstrapDecision(BootstrapCause Cause, string? Reason = null)
{
    /// <summary>
    /// The permission for an election that starts the group empty. A group with a conversion source or a backup must never start empty, so
    /// even the member that converts or restores it is refused.
    /// </summary>
    public BootstrapPermit Permit => Cause switch
    {
        BootstrapCause.NotNeeded or BootstrapCause.Allowed => BootstrapPermit.Bounded,
        BootstrapCause.AllowedWithAllVoters => BootstrapPermit.Unanimous,
        BootstrapCause.Suspended or BootstrapCause.TooFewVoters or BootstrapCause.PeerIsBusy or BootstrapCause.VotersUnreachable
            or BootstrapCause.AwaitsAnchorQuorum or BootstrapCause.AwaitsConfiguredPeers or BootstrapCause.AwaitsTurn
            or BootstrapCause.AwaitsDiscovery => BootstrapPermit.Wait,
        _ => BootstrapPermit.Refuse,
    };

    public bool MayCampaign => Permit is BootstrapPermit.Bounded or BootstrapPermit.Unanimous;

    /// <summary>Whether the group has, or may have, a backup that must be restored first, or waits for its migration.</summary>
    public bool AwaitsBackup => Cause is BootstrapCause.AwaitsBackup or BootstrapCause.RestoresBackup or BootstrapCause.Migrates;

    /// <summary>The voters of the anchor with which the node must exchange catalogs before the wait can end; null if there are none.</summary>
    public IReadOnlyList<PeerId>? PeersToContact { get; init; }

    /// <summary>
    /// Whether calls must not time out, because the wait for peers is still within its limit. Otherwise a program that writes at
    /// startup would always exit before that wait is over.
    /// </summary>
    public bool PostponesTimeouts { get; init; }

    /// <summary>The peers or searches that have not answered in time, and for which the node has stopped waiting; null if there are none.</summary>
    public string? IgnoredPeers { get; init; }
}
