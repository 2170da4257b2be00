using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>Takes the <see cref="BootstrapCensus"/> for a voter whose log has no roster. It belongs to the group's loop.</summary>
internal sealed class BootstrapWatch(GroupContext context)
{
    // Neither another group's status nor a timeout wakes this loop.
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100), PollIntervalPerGroup = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan SyncRetry = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan WarnAfter = TimeSpan.FromSeconds(30);

    private readonly TimeSpan _startedAt = context.Now;

    // For each voter of the anchor: when to ask it again, or null once it has answered.
    private readonly Dictionary<PeerId, TimeSpan?> _syncs = [];
    private TimeSpan? _waitingSince;

    /// <summary>When the census is due again.</summary>
    public TimeSpan NextDeadline { get; private set; } = TimeSpan.MaxValue;

    // All groups of a node together poll at most a thousand times per second.
    private TimeSpan PollDelay => context.Node.Definitions.Count * PollIntervalPerGroup is var delay && delay > PollInterval ? delay : PollInterval;

    /// <summary>Decides what the voter may do now.</summary>
    /// <param name="group">The group that the node has joined.</param>
    /// <param name="peers">The groups of the family on peers.</param>
    /// <param name="company">The members that the seed was last shared with.</param>
    /// <param name="bonds">The group's bonds.</param>
    public BootstrapVerdict Judge(Resolution group, List<GroupSighting> peers, IReadOnlyList<PeerId> company, BondManager bonds)
    {
        var age = context.Now - _startedAt;
        var bonded = bonds.All.ToArray().Where(b => b.Extension?.Role == GroupRole.Voter && context.Safety.Admits(b.PeerId)).Select(static b => b.PeerId).ToList();
        var census = new BootstrapCensus
        {
            Self = context.LocalId,
            Definition = context.Definition,
            Group = group,
            Peers = peers.FindAll(MayBeAlive),
            Bonded = bonded,
            HasRestartedAlone = HasRestartedAlone(),
            Awaited = context.Options.RejoinTimeout == Timeout.InfiniteTimeSpan || age < context.Options.RejoinTimeout ? company : [],
        };
        if (bonded.Count + 1 >= census.Needed && FindUnconfirmedAnchor(bonds) is { } anchor)
            census = census with { UnconfirmedAnchor = anchor.Account.Name ?? anchor.GroupId.ToString("S", null) };
        var verdict = census.Judge();
        if (verdict.Converts && (!context.Options.AllowBootstrap || (age < context.Options.Consensus.BootstrapDelay && !bonds.ExpectsNobody())))
            verdict = verdict with { Converts = false };
        NextDeadline = verdict.Reason is null ? TimeSpan.MaxValue : context.Now + PollDelay;
        WarnIfStuck(verdict);
        return verdict;
    }

    // The catalog lists a killed node for minutes. If the node kept nothing on disk and was gone before this one started, it has no say.
    private bool MayBeAlive(GroupSighting sighting) => sighting.Has(SightingFacts.Stored)
        || (sighting.Peer is { } peer && context.Discovery.Driver.State.Signed.TryGetValue(peer, out var entry)
            && (entry.Version.Update >= context.Discovery.Driver.Local.FirstStart || !sighting.Has(SightingFacts.Bootstrapped)));

    /// <summary>
    /// Two quorums of the anchor share a node. So of two replicas that each exchange catalogs with a quorum after opening a group, the later
    /// one learns of the earlier one, and a minority side of a partition cannot bootstrap at all.
    /// </summary>
    private GroupDriver? FindUnconfirmedAnchor(BondManager bonds)
    {
        if (!context.FollowsReplicas || context.Node.Definitions.Anchor is not { } anchor)
            return null;
        var status = anchor.Status.Current;
        if (!status.IsOnline)
            return anchor;
        var open = status.Voters.Select(static voter => voter.PeerId)
            .Where(peer => peer != context.LocalId && !bonds.TryGet(peer, out _) && _syncs.GetValueOrDefault(peer, TimeSpan.Zero) is not null)
            .ToList();
        if (2 * open.Count < status.Voters.Count)
            return null;
        foreach (var peer in open.Where(peer => _syncs.GetValueOrDefault(peer, TimeSpan.Zero) <= context.Now))
        {
            _syncs[peer] = TimeSpan.MaxValue;
            context.Discovery.Driver.Start(() => SyncAsync(peer));
        }

        return anchor;
    }

    /// <summary>
    /// A voter forgets in a restart which groups it has seen. The only voter of the anchor has no other voter to remind it. An anchor in its
    /// first term was bootstrapped by this process.
    /// </summary>
    private bool HasRestartedAlone() => context.FollowsReplicas
        && context.Node.Definitions.Anchor?.Status.Current is { Voters: [var only], Core.Log.Term.Value: > 1 }
        && only.PeerId == context.LocalId && context.Discovery.Driver.Readiness.Survey().AwaitsFirstContact;

    private async Task SyncAsync(PeerId peer)
    {
        TimeSpan? retryAt = null;
        try
        {
            await context.Discovery.MeetAsync(peer, CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            retryAt = context.Now + SyncRetry; // discovery has logged the cause
        }

        await context.Loop.PostAsync(() => _syncs[peer] = retryAt).ConfigureAwait(false);
    }

    private void WarnIfStuck(BootstrapVerdict verdict)
    {
        if (verdict is not { Permit: BootstrapPermit.Wait or BootstrapPermit.Refuse, Reason: { } reason })
        {
            _waitingSince = null;
        }
        else if (context.Now - (_waitingSince ??= context.Now) >= WarnAfter)
        {
            _waitingSince = context.Now;
            DefinitionsLog.BootstrapWaits(context.Logger, context.GroupId, reason);
        }
    }
}
