using Mosaik.Groups;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Raft.Verifying;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Services.Protocol;

namespace Mosaik.Monitoring.Driver.Operations;

/// <summary>
/// Sends cluster repair and export requests to running nodes (docs/protocol/cluster.md). Methods that return a string return null on
/// success, or the node's reason for rejecting the request.
/// </summary>
/// <param name="node">The local node.</param>
/// <param name="getGroupKey">Returns the secret key of a member's group, or null if the operator has not supplied that key.</param>
internal sealed class ClusterClient(LocalNode node, Func<MemberReport, GroupKey?> getGroupKey)
{
    private const int MaxGroups = 65_536;

    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);

    public LocalNode Node => node;

    /// <summary>Requests a report for each quorum-based group on a node.</summary>
    public Task<List<MemberReport>> ListGroupsAsync(EndpointAddress peer, CancellationToken cancellationToken) =>
        ListGroupsAsync(peer, ClusterOperation.ListGroups, cancellationToken);

    /// <summary>Requests a report for each group that a listing operation selects.</summary>
    public async Task<List<MemberReport>> ListGroupsAsync(EndpointAddress peer, ClusterOperation operation, CancellationToken cancellationToken)
    {
        List<MemberReport> reports = [];
        await SendAsync(peer, operation, member: null, historiesToDiscard: [], TryHandleReply, cancellationToken).ConfigureAwait(false);
        return reports;

        bool TryHandleReply(ClusterReply reply)
        {
            if (reply is not ClusterReply.Member { Report: var report } || report.Node != peer.Id)
                return false;
            reports.Add(report);
            return reports.Count <= MaxGroups;
        }
    }

    /// <summary>Asks a surviving member to become the only voter of its group.</summary>
    public Task<string?> RecoverAsync(MemberReport survivor, CancellationToken cancellationToken) =>
        SendAsync(survivor.Node, ClusterOperation.Recover, survivor, historiesToDiscard: [], tryHandleReply: static _ => false, cancellationToken);

    /// <summary>
    /// Resolves a split brain by keeping one history (one side's log) and discarding the others. The request is sent to every member that
    /// holds the kept history. It succeeds if at least one member accepts, because that member propagates the decision.
    /// </summary>
    public async Task<string?> KeepHistoryAsync(ConflictPlan conflict, ConflictSide keptSide, CancellationToken cancellationToken)
    {
        var rejectionReason = "no member of that history is running";
        foreach (var member in keptSide.Members)
        {
            var historiesToDiscard = conflict.GetHistoriesToDiscard(keptSide);
            var result = await SendAsync(member.Node, ClusterOperation.Keep, member, historiesToDiscard, static _ => false, cancellationToken)
                .ConfigureAwait(false);
            if (rejectionReason is not null) // no member has accepted yet
                rejectionReason = result;
        }

        return rejectionReason;
    }

    /// <summary>Asks a leader to compare its members' states. <c>Verdict</c> is null if the request was rejected.</summary>
    public async Task<(StateVerdict? Verdict, string? Refusal)> VerifyAsync(MemberReport leader, CancellationToken cancellationToken)
    {
        StateVerdict? verdict = null;
        var rejectionReason = await SendAsync(leader.Node, ClusterOperation.Verify, leader, [], TryHandleReply, cancellationToken).ConfigureAwait(false);
        return (verdict, rejectionReason);

        bool TryHandleReply(ClusterReply reply) =>
            verdict is null && (reply is ClusterReply.Progress || (verdict = (reply as ClusterReply.Comparison)?.Verdict) is not null);
    }

    /// <summary>Asks a member to copy the state of another member, and waits until it has stored the copy.</summary>
    public Task<string?> RepairAsync(MemberReport member, PeerId source, CancellationToken cancellationToken) =>
        SendAsync(member.Node, ClusterOperation.Repair, member, [], static reply => reply is ClusterReply.Progress, cancellationToken, source: source);

    /// <summary>Asks a leader to transfer leadership to <paramref name="successor"/>, or to any voter if that is null.</summary>
    public Task<string?> MoveLeaderAsync(MemberReport leader, PeerId? successor, CancellationToken cancellationToken) =>
        SendAsync(leader.Node, ClusterOperation.MoveLeader, leader, [], static _ => false, cancellationToken, successor: successor);

    /// <summary>Reads a member's copy of a collection. <c>Content</c> is the export's header, or null if the request was rejected.</summary>
    public async Task<(ClusterReply.ExportHeader? Content, List<ExportedItem> Items, string? Refusal)> ExportAsync(
        MemberReport member, CancellationToken cancellationToken, string table = "")
    {
        ClusterReply.ExportHeader? header = null;
        List<ExportedItem> items = [];
        var rejectionReason = await SendAsync(member.Node, ClusterOperation.Export, member, [], TryHandleReply, cancellationToken, table: table).ConfigureAwait(false);
        return (rejectionReason is null ? header : null, items, rejectionReason);

        bool TryHandleReply(ClusterReply reply)
        {
            if (header is null)
            {
                header = reply as ClusterReply.ExportHeader;
                return header is not null;
            }

            if (reply is not ClusterReply.Batch { Items.Count: > 0 } batch)
                return false;
            items.AddRange(batch.Items);
            return items.Count <= header.Count;
        }
    }

    /// <summary>Returns for each item why a member's application cannot read it, or null. Returns no list if the member rejects the request.</summary>
    public async Task<IReadOnlyList<string?>?> DecodeAsync(MemberReport member, ulong tableId, byte[][][] items, CancellationToken cancellationToken)
    {
        IReadOnlyList<string?>? problems = null;
        var batch = new ClusterReply.Batch(Array.ConvertAll(items, static parts => new ExportedItem(parts, ExpiresAt: 0)));
        await SendAsync(member.Node, ClusterOperation.Decode, member, [], TryHandleReply, cancellationToken, tableId: tableId, batch: batch).ConfigureAwait(false);
        return problems;

        bool TryHandleReply(ClusterReply reply) =>
            problems is null && (reply is ClusterReply.Progress || (problems = (reply as ClusterReply.Decoded)?.Problems)?.Count == items.Length);
    }

    /// <summary>Asks a leader to verify the restore point for a time. <c>Plan</c> is null if the group cannot be restored.</summary>
    public Task<(ClusterReply.RestorePlan? Plan, string? Refusal)> PlanRestoreAsync(
        MemberReport leader, DateTimeOffset time, bool checksOutbox, CancellationToken cancellationToken) =>
        PlanAsync(leader, ClusterOperation.PlanRestore, time, checksOutbox, cancellationToken);

    /// <summary>Asks a survivor to compare its copy with the backup. The plan's time is 0 unless the backup is newer.</summary>
    public Task<(ClusterReply.RestorePlan? Plan, string? Refusal)> PlanRecoveryAsync(MemberReport survivor, CancellationToken cancellationToken) =>
        PlanAsync(survivor, ClusterOperation.PlanRecovery, time: default, checksOutbox: false, cancellationToken);

    /// <summary>Asks a survivor to load the backup, and to become the only voter of its group.</summary>
    public Task<string?> RecoverFromBackupAsync(MemberReport survivor, CancellationToken cancellationToken) =>
        SendRestoreStepAsync(survivor, ClusterOperation.RecoverFromBackup, restoreId: 0, time: default, cancellationToken);

    /// <summary>Describes the groups in the backup that a member's node has not opened, or why the node cannot list them.</summary>
    public async Task<List<string>> ListUnopenedAsync(MemberReport member, CancellationToken cancellationToken)
    {
        List<string> groups = [];
        var refusal = await SendAsync(member.Node, ClusterOperation.ListUnopened, member, [], TryHandleReply, cancellationToken).ConfigureAwait(false);
        return refusal is null ? groups : [$"unknown groups ({refusal})"];

        bool TryHandleReply(ClusterReply reply)
        {
            if (reply is ClusterReply.RestorePlan { Note: { } description })
                groups.Add(description);
            return reply is ClusterReply.Progress or ClusterReply.RestorePlan && groups.Count <= MaxGroups;
        }
    }

    /// <summary>Sends one step of a restore, and waits until the member has completed it.</summary>
    public Task<string?> SendRestoreStepAsync(MemberReport member, ClusterOperation operation, ulong restoreId, DateTimeOffset time, CancellationToken cancellationToken) =>
        SendAsync(member.Node, operation, member, [], static reply => reply is ClusterReply.Progress, cancellationToken, time, restoreId: restoreId);

    /// <summary>Asks a leader to restore its group to a time, and waits until the leader has loaded the backup.</summary>
    public Task<string?> RestoreAsync(MemberReport leader, DateTimeOffset time, CancellationToken cancellationToken) =>
        SendRestoreStepAsync(leader, ClusterOperation.Restore, restoreId: 0, time, cancellationToken);

    /// <summary>
    /// Asks the member that has restored a group for the last moment before that restore took effect. Restoring to that moment undoes the
    /// restore. Returns null if the member does not know the time.
    /// </summary>
    public async Task<DateTimeOffset?> GetUndoTimeAsync(MemberReport member, CancellationToken cancellationToken)
    {
        ClusterReply.RestorePlan? plan = null;
        await SendAsync(member.Node, ClusterOperation.GetUndoTime, member, [], TryHandleReply, cancellationToken).ConfigureAwait(false);
        return plan is { Time: > 0 } ? DateTimeOffset.FromUnixTimeMilliseconds(plan.Time) : null;

        bool TryHandleReply(ClusterReply reply) => plan is null && (plan = reply as ClusterReply.RestorePlan) is not null;
    }

    private async Task<(ClusterReply.RestorePlan? Plan, string? Refusal)> PlanAsync(
        MemberReport member, ClusterOperation operation, DateTimeOffset time, bool checksOutbox, CancellationToken cancellationToken)
    {
        ClusterReply.RestorePlan? plan = null;
        var rejectionReason = await SendAsync(member.Node, operation, member, [], TryHandleReply, cancellationToken, time, checksOutbox: checksOutbox).ConfigureAwait(false);
        return (rejectionReason is null ? plan : null, rejectionReason);

        bool TryHandleReply(ClusterReply reply)
        {
            if (plan is not null)
                return false; // only progress reports may precede the plan, and nothing may follow it
            plan = reply as ClusterReply.RestorePlan;
            return reply is ClusterReply.Progress or ClusterReply.RestorePlan;
        }
    }

    // Sends one request, with a proof that this node knows the group key, and passes each reply before the final End to tryHandleReply.
    // That callback returns false for an unexpected reply, which aborts the connection. The batch is sent after the first reply.
    private async Task<string?> SendAsync(
        EndpointAddress peer, ClusterOperation operation, MemberReport? member, UniqueId[] historiesToDiscard, Func<ClusterReply, bool> tryHandleReply,
        CancellationToken cancellationToken, DateTimeOffset time = default, PeerId source = default, ulong restoreId = 0, string table = "", bool checksOutbox = false,
        PeerId? successor = null, ulong tableId = 0, ClusterReply.Batch? batch = null)
    {
        var link = await Deadline.RunAsync(
            node.Links.TimeProvider, ConnectTimeout, "Connecting", peer.Id,
            token => node.OpenLinkAsync(WireProtocol.Cluster, peer, node.Termination, token), cancellationToken).ConfigureAwait(false);
        await using var linkDisposal = link.ConfigureAwait(false);
        var proof = member is not null && getGroupKey(member) is { } key
            ? BondProof.Compute(key, BondSecrets.Export(link, member.Group), node.Id)
            : default;
        var request = new ClusterRequest(node.NetworkId, operation, member?.Group ?? default, member?.HistoryId ?? default, proof, historiesToDiscard)
        {
            RestoreTime = Math.Max(0, time.ToUnixTimeMilliseconds()),
            RepairSource = source,
            Successor = successor,
            RestoreId = restoreId,
            ChecksOutbox = checksOutbox,
            Table = table,
            TableId = tableId,
        };
        await link.SendRawAsync(request.Encode(), cancellationToken).ConfigureAwait(false);
        while (true)
        {
            using var deadline = new Deadline(node.Links.TimeProvider, ClusterHandler.ReplyTimeout, "The request", peer.Id, null, cancellationToken);
            var reply = ClusterReply.Decode((await link.ReceiveAsync(deadline).ConfigureAwait(false)).Span);
            if (reply is ClusterReply.End end)
            {
                link.Abort(CloseCode.Success);
                return end.RejectionReason;
            }

            if (reply is null || !tryHandleReply(reply))
                throw link.Receiver.AbortUndecodable(new DecodeError("invalid cluster reply", 0));
            if (batch is not null)
                await link.SendRawAsync(batch.Encode(), deadline).ConfigureAwait(false);
            batch = null;
        }
    }
}
