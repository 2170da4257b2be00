using Microsoft.Extensions.Logging;
using Mosaik.Backups.Driver;
using Mosaik.Collections.Driver;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Services.Driver;
using Mosaik.Services.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Monitoring.Driver.Operations;

/// <summary>
/// Serves an operator's requests to repair or export a Raft group, one per connection (docs/protocol/cluster.md). Except to list or verify groups,
/// the client needs the same group key as a joining member.
/// <para>A history is one continuous log of a group; after a split brain, each side has its own. A request names the history that it
/// expects, so that a request based on an outdated report is rejected.</para>
/// </summary>
internal sealed partial class ClusterHandler(NetworkGroups groups) : IProtocolHandler
{
    /// <summary>The timeout for each message of a response.</summary>
    public static readonly TimeSpan ReplyTimeout = TimeSpan.FromMinutes(1);

    private const int MaxBatchBytes = 256 * 1024;

    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(10);

    /// <summary>Awaits work that can outlast the client's timeout, and sends progress messages meanwhile.</summary>
    public static async Task<T> AwaitWithProgressAsync<T>(Link link, Task<T> work, TimeProvider time, CancellationToken cancellation)
    {
        while (!work.IsCompleted)
        {
            using var deadline = new Deadline(time, ReplyTimeout, "Answering an operator", link.RemoteId, stallTimeout: null, cancellation);
            await link.SendRawAsync(new ClusterReply.Progress().Encode(), deadline).ConfigureAwait(false);
            await ((Task)work).WaitAsync(ProgressInterval, time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return await work.ConfigureAwait(false);
    }

    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        using var requestDeadline = inbound.StartDeadline(termination);
        var link = await inbound.AcceptLinkAsync(requestDeadline, termination).ConfigureAwait(false);
        await using var linkDisposal = link.ConfigureAwait(false);
        link.Receiver.MaxPayload = ClusterRequest.MaxBytes;
        var request = ClusterRequest.Decode((await link.ReceiveAsync(requestDeadline).ConfigureAwait(false)).Span)
            ?? throw link.Receiver.AbortUndecodable(new DecodeError("invalid cluster request", Offset: 0));
        if (request.Network != groups.Context.NetworkId)
        {
            await link.CloseAsync(CloseCode.DifferentNetwork).ConfigureAwait(false);
            return;
        }

        var (replies, rejectionReason) = await HandleAsync(link, request).ConfigureAwait(false);
        foreach (var reply in replies.Append(new ClusterReply.End(rejectionReason)))
        {
            using var deadline = new Deadline(groups.Context.TimeProvider, ReplyTimeout, "Answering an operator", link.RemoteId, null, termination);
            await link.SendRawAsync(reply.Encode(), deadline).ConfigureAwait(false);
        }

        // The client closes the link, because closing it here could discard replies that the client has not read yet.
        await Deadline.RunAsync(groups.Context.TimeProvider, ReplyTimeout, "Answering an operator", link.RemoteId, WaitForCloseAsync, termination)
            .ConfigureAwait(false);

        async ValueTask<bool> WaitForCloseAsync(CancellationToken token)
        {
            await link.WaitClosedAsync(token).ConfigureAwait(false);
            return true;
        }
    }

    private static string? FindRejectionReason(Link link, ClusterRequest request, GroupDriver group)
    {
        if (group.Options.Tickets.Count > 0)
            return "the group admits only nodes with a ticket"; // a credential such as a JWT, which this protocol does not check

        // As in the handshake between members, the proof combines the group key with a secret exported from this TLS session.
        if (group.Context.Key is { IsSecret: true } key
            && !BondProof.Verify(request.Proof, key, BondSecrets.Export(link, request.Group), link.RemoteId))
            return "the collection secret or group key is missing or wrong";
        var historyId = group.Status.Current.Core.History?.Id ?? GroupHistory.NoId;
        return historyId == request.ExpectedHistoryId || request.Operation == ClusterOperation.Decode ? null : "its history has changed in the meantime";
    }

    private static async Task<string?> MoveLeaderAsync(GroupDriver group, PeerId? successor)
    {
        var status = group.Status.Current.Core;
        if (!status.IsLeader)
            return "its leader has changed; try again";
        if (successor == group.Context.LocalId)
            return null;
        if (status.Suspension is not null)
            return "it is suspended, or is being restored";
        if (successor is not null && !status.VoterRecords.Any(voter => voter.IsPresent && voter.Member.PeerId == successor))
        {
            var voters = status.VoterRecords.Where(static voter => voter.IsPresent).Select(static voter => voter.Name ?? $"{voter.Member.PeerId:S}");
            return $"the new leader must be one of its connected voters ({string.Join(", ", voters.Order(StringComparer.Ordinal))})";
        }

        return await group.StepDownAsync(successor).ConfigureAwait(false)
            ? null
            : "no successor has taken over; it must be a voter that has caught up and is no observer";
    }

    private static IEnumerable<ClusterReply> Export(GroupContext group, ExportedState state)
    {
        var (description, layout) = state.Schema ?? (GroupDefinition.RemoveCollectionId(group.Label), group.Layouts?.Record.Text ?? "");
        yield return new ClusterReply.ExportHeader(description, layout, state.Count);
        var (batch, bytes) = (new List<ExportedItem>(), 0);
        foreach (var item in state.Items)
        {
            var size = item.Parts.Sum(static part => part.Length);
            if (batch.Count == ClusterReply.MaxItemsPerBatch || (batch.Count > 0 && bytes + size > MaxBatchBytes))
            {
                yield return new ClusterReply.Batch(batch);
                (batch, bytes) = ([], 0);
            }

            batch.Add(item);
            bytes += size;
        }

        if (batch.Count > 0)
            yield return new ClusterReply.Batch(batch);
    }

    [LoggerMessage(4370, LogLevel.Information, "Group {Group:N}: {Peer:N} has requested the operation {Operation}.", EventName = "Requested")]
    private static partial void LogRequested(ILogger logger, GroupId group, PeerId peer, ClusterOperation operation);

    private async Task<(IEnumerable<ClusterReply> Replies, string? RejectionReason)> HandleAsync(Link link, ClusterRequest request)
    {
        groups.Context.Backup?.Restores.OnOperatorRequest();
        var needsQuorum = request.Operation is not (ClusterOperation.ListAllGroups or ClusterOperation.Verify or ClusterOperation.Repair or ClusterOperation.Decode);
        if (request.Operation is ClusterOperation.ListGroups or ClusterOperation.ListAllGroups)
        {
            var listedGroups = groups.Drivers.Where(driver => driver.Context.RequiresQuorum || !needsQuorum).OrderBy(static driver => driver.GroupId);
            return (listedGroups.Select(static driver => new ClusterReply.Member(MemberReports.Create(driver))), RejectionReason: null);
        }

        if (groups.Find(request.Group) is not { } group || (needsQuorum && !group.Context.RequiresQuorum))
            return ([], "the group is not open on this node");

        // A comparison changes nothing, and reveals no more than the status does, so it needs no key.
        if (request.Operation == ClusterOperation.Verify)
        {
            var verdict = await AwaitWithProgressAsync(link, group.VerifyAsync(), groups.Context.TimeProvider, CancellationToken.None).ConfigureAwait(false);
            return verdict is null ? ([], "its leader has changed; try again") : ([new ClusterReply.Comparison(verdict)], RejectionReason: null);
        }

        if (FindRejectionReason(link, request, group) is { } rejectionReason)
            return ([], rejectionReason);

        // An import sends a request for each batch, which would flood the log.
        if (request.Operation == ClusterOperation.Decode)
            return await DecodeRequestHandler.HandleAsync(link, request, group).ConfigureAwait(false);
        LogRequested(groups.Context.Logger, group.GroupId, link.RemoteId, request.Operation);
        switch (request.Operation)
        {
            case ClusterOperation.Recover: // makes this node the only voter of a group that has lost its quorum
                return ([], RejectionReason: await group.RecoverAsync().ConfigureAwait(false));
            case ClusterOperation.Keep: // resolves a split brain in favor of this node's history
                return ([], RejectionReason: await group.KeepHistoryAsync(request.HistoriesToDiscard).ConfigureAwait(false));
            case ClusterOperation.Hold or ClusterOperation.Release or ClusterOperation.Revert when request.RestoreId == 0:
                return ([], "the request must name a restore");
            case ClusterOperation.Hold:
                return ([], await group.HoldAsync(request.RestoreId, request.RestoreTime).ConfigureAwait(false));
            case ClusterOperation.Release:
                return ([], await group.ReleaseAsync(request.RestoreId).ConfigureAwait(false));
            case ClusterOperation.PlanRestore or ClusterOperation.Restore or ClusterOperation.Revert or ClusterOperation.PlanRecovery
                or ClusterOperation.RecoverFromBackup or ClusterOperation.ListUnopened or ClusterOperation.Commit:
                return await RestoreRequestHandler.HandleAsync(link, request, group).ConfigureAwait(false);
            case ClusterOperation.GetUndoTime: // restoring to this time (Unix milliseconds, or 0 for none) undoes this node's last rollback
                return ([new ClusterReply.RestorePlan(group.Backup?.Rollback.UndoTime ?? 0, ExclusionReason: null)], RejectionReason: null);
            case ClusterOperation.MoveLeader:
                return ([], await MoveLeaderAsync(group, request.Successor).ConfigureAwait(false));
            case ClusterOperation.Repair:
                var repairTask = group.RepairAsync(request.RepairSource);
                return ([], await AwaitWithProgressAsync(link, repairTask, groups.Context.TimeProvider, CancellationToken.None).ConfigureAwait(false));
            case ClusterOperation.Export when group.Options.OwningService is CollectionInstance { PublishedState: DatabaseState database }:
                var (table, refusal) = TableExport.Create(database, request.Table);
                return table is null ? ([], refusal) : (Export(group.Context, table), null);
            case ClusterOperation.Export:
                if (group.Status.Current.Committed.IsZero || (group.Options.OwningService as ServiceInstance)?.Export() is not { } state)
                    return ([], "this node has no copy of such a collection or work queue");
                return (Export(group.Context, state), RejectionReason: null);
            default:
                return ([], "this node's version does not support the operation");
        }
    }
}
