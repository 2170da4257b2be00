using System.Buffers.Binary;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Clients;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;

namespace Mosaik.Jobs.Driver.Clients;

/// <summary>
/// Proposes the requests of clients to the work queues of which this node is a member (docs/protocol/jobs.md#clients). The node keeps no
/// state for a client besides its link, and does nothing while no client is connected.
/// </summary>
internal sealed class ClientServer(GroupsContext context, NetworkJobs jobs) : IProtocolHandler
{
    private const int MaxPendingReplies = 20;

    private static readonly TimeSpan PendingInterval = TimeSpan.FromMilliseconds(500), IdleTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan ActivationTimeout = TimeSpan.FromSeconds(5); // the client's other calls wait meanwhile
    private static readonly CallOptions RetryUntilCanceled = new() { Retry = RetryPolicy.Idempotent, Timeout = Timeout.InfiniteTimeSpan };

    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        using var deadline = inbound.StartDeadline(termination);
        var link = await inbound.AcceptLinkAsync(deadline, termination).ConfigureAwait(false);
        await using var linkScope = link.ConfigureAwait(false);
        var hello = await link.ReceiveMessageAsync<ClientHello>(deadline).ConfigureAwait(false);
        var queue = jobs.OpenQueues.Find(item => item.Group.Id.AsSpan().SequenceEqual(hello.Group));
        var rejection = queue is null ? null : Authenticate(link, hello, queue);
        if (queue is null || rejection is not null)
        {
            await link.CloseAsync(rejection ?? CloseCode.GroupNotFound).ConfigureAwait(false);
            return;
        }

        var reply = FindMismatch(hello, queue) ?? FindObstacle(link, queue) ?? CreateReply(queue, []);
        var proof = link.CreateProof(queue.Group.Driver.Context.Key, queue.Group.Id, context.LocalId);
        await link.SendMessageAsync(new ClientWelcome(proof, reply), deadline).ConfigureAwait(false);
        if (reply.Status != ClientStatus.Done)
        {
            await link.WaitClosedAsync(deadline.Token).ConfigureAwait(false); // the client closes the link once it has read the reason
            return;
        }

        link.Receiver.MaxPayload = ClientRequest.MaxBytes;
        while (true) // until the client closes the link
        {
            using var idleDeadline = CreateDeadline(link, termination);
            var request = await link.ReceiveMessageAsync<ClientRequest>(idleDeadline).ConfigureAwait(false);
            if (!request.IsValid())
                throw link.Receiver.AbortUndecodable(new DecodeError("not a valid request for a work queue", 0));
            await AnswerAsync(link, queue, BindSessionTo(link.RemoteId, request), termination).ConfigureAwait(false);
        }
    }

    // A client cannot choose the session of a worker or of another client, whose commands it could otherwise suppress.
    private static ClientRequest BindSessionTo(PeerId client, ClientRequest request)
    {
        Span<byte> session = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(session, request.Number.Session);
        var id = UniqueId.Hash(client.AsSpan()).Derive(session);
        return request with { Number = request.Number with { Session = BinaryPrimitives.ReadUInt64LittleEndian(id.AsSpan()) } };
    }

    private static ClientReply? FindMismatch(ClientHello hello, JobDriver queue)
    {
        if (hello.Type != queue.Identity.Type)
            return new(ClientStatus.Mismatch, $"it stores payloads as {queue.Identity.Type}. Give the client the same Format and payload type");
        if (!queue.Identity.ComputeIdWithoutSafety(queue.Options).AsSpan().SequenceEqual(hello.IdWithoutSafety))
            return new(ClientStatus.Mismatch, "it has other ticket validators. Give the client the same Tickets, in the same order");
        return Layout.Decode(hello.Layout) is { } layout && queue.Group.Driver.Options.Layouts?.Data.FindConflict(layout, keysMayGrow: true) is { } conflict
            ? new(ClientStatus.Mismatch, $"its payload type is incompatible. {conflict.TrimEnd('.')}")
            : null;
    }

    private static bool IsServing(JobDriver queue) => queue is { IsClosed: false, Group.IsOnline: true } && !queue.Read(static replica => replica.IsUnloaded);

    private static ulong GetPosition(QueueReplicaCore replica) => replica.Sessions.CreateCommandNumber(session: 0, number: 0).After;

    private static ClientReply CreateReply(JobDriver queue, ClientResult[] results) => queue.Read(replica =>
        new ClientReply(ClientStatus.Done) { Position = GetPosition(replica), Bytes = replica.Bytes, MaxBytes = queue.Options.MaxBytes, Results = results });

    private static async Task<ClientReply> ExecuteAsync(JobDriver queue, ClientRequest request, CancellationToken cancellationToken)
    {
        var admission = request.MergeAdmission(queue.Options.MaxBytes, queue.Options.ConsumerGroups);
        var isLocal = queue.Read(replica => request.IsAnsweredLocally(GetPosition(replica)));
        var mayBeProposed = false;
        try
        {
            // A member that has crashed may have proposed the command already.
            if (!isLocal && queue.Read(replica => replica.Sessions.FindReply(request.Number)) is null)
            {
                if (request.RequiresLevelTwo() && await ActivateAsync(queue, JobLimits.ControlLevel, cancellationToken).ConfigureAwait(false) is { } refusal)
                    return refusal;
                var command = request.ToCommand(admission, request.RequiresLevelTwo() || queue.IsLevelTwoActive);
                if (command.Extension is { } extension && (queue.KeepsUnsubscribedJobs || queue.Read(replica => replica.WouldDropJobs(command, queue.QuorumUnixTimeMs))))
                {
                    if (await ActivateAsync(queue, JobLimits.UnsubscribedLevel, cancellationToken).ConfigureAwait(false) is { } timeout)
                        return timeout;
                    command = command with { Extension = extension with { KeepsUnsubscribedJobs = true } };
                }

                var bytes = queue.Read(replica => command.Jobs.Select((job, i) => replica.GetRequiredBytes(job, request.Jobs[i].Job?.Details.Type)).Sum());
                await queue.Group.Quota.AdmitAsync(bytes, command, admitted =>
                {
                    mayBeProposed = true;
                    return queue.Group.ExecuteAsync(admitted, RetryUntilCanceled, cancellationToken);
                }).ConfigureAwait(false);
            }
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException or ObjectDisposedException)
        {
            return error switch
            {
                _ when mayBeProposed => new(ClientStatus.Interrupted, "it could not commit the request in time"),
                QuotaExceededException => new(ClientStatus.QuotaExceeded, error.Message),
                GroupOfflineException { Reason: OfflineReason.UpgradePending } offline => new(ClientStatus.UpgradePending, offline.Detail ?? ""),
                _ => new(ClientStatus.Offline, "it went offline or is stopping"),
            };
        }

        return queue.Read(replica => ReadResults(queue, replica, request, admission, isLocal)) is { } results
            ? CreateReply(queue, results)
            : new(ClientStatus.Interrupted, "it is replacing its replica");
    }

    // A refusal fails only this batch. If the client retried the batch instead, the calls behind it would time out although they need no level.
    private static async ValueTask<ClientReply?> ActivateAsync(JobDriver queue, int level, CancellationToken cancellationToken)
    {
        using var deadline = new Deadline(queue.Context.TimeProvider, ActivationTimeout, "Activating a feature level", cancellationToken: cancellationToken);
        try
        {
            await queue.Group.ActivateFeatureLevelAsync(level, deadline.Token).ConfigureAwait(false);
            return null;
        }
        catch (OperationCanceledException) when (deadline.IsExpired && IsServing(queue))
        {
            return new(ClientStatus.UpgradePending, $"the queue has not activated feature level {level} in time. Start all its voters, and upgrade all its members");
        }
    }

    // Runs under the driver's lock. Returns null if the replica has dropped its jobs to free memory for a snapshot.
    private static ClientResult[]? ReadResults(JobDriver queue, QueueReplicaCore replica, ClientRequest request, AdmissionSettings admission, bool isLocal)
    {
        if (replica.IsUnloaded)
            return null;
        var results = new ClientResult[request.Jobs.Length + request.Queries.Length];
        var codes = replica.Sessions.FindReply(request.Number) is { } bytes ? PostcardSerializer.Default.Decode<JobReply>(bytes).Results : null;
        HashSet<int> explainedCodes = [];
        for (var i = 0; i < results.Length; i++)
        {
            // Without a stored reply, the session table has evicted the client, and cannot tell whether it has applied the command.
            var code = isLocal ? JobReply.Accepted : codes?.Length == results.Length ? codes[i] : JobReply.Unknown;
            if (request.Jobs.Length > 0)
                results[i] = new(code, explainedCodes.Add(code) ? Explain(code, request.Jobs[i].Job?.Details.Type) : null);
            else if (request.Queries[i].Verb != ClientVerb.Cancel && JobQueries.FindStatus(replica, request.Queries[i].Id) is { } status)
                results[i] = new(code, Job: ClientJobStatus.From(status));
            else
                results[i] = new(code);
        }

        return results;

        string? Explain(int code, string? type) => code switch
        {
            JobReply.Full => new WorkQueueFullException(queue.Name, queue.GetStatistics() with { MaxBytes = admission.MaxBytes }).Message,
            JobReply.GroupFull => new WorkQueueFullException(queue.Name, replica.FindFullestGroup(type, admission.MaxBytes)).Message,
            _ => null,
        };
    }

    private Deadline CreateDeadline(Link link, CancellationToken termination) =>
        new(context.TimeProvider, IdleTimeout, "Serving a client of a work queue", link.RemoteId, stallTimeout: null, termination);

    private CloseCode? Authenticate(Link link, ClientHello hello, JobDriver queue)
    {
        if (context.FindPeerEntry(link.RemoteId) is null)
            return CloseCode.UnknownPeer;
        if (context.ExceedsMaxRtt(link.RemoteId, link.Rtt))
            return CloseCode.GroupNotAllowed;
        return link.IsValidProof(hello.Proof, queue.Group.Driver.Context.Key, queue.Group.Id) ? null : CloseCode.InvalidProof;
    }

    // Runs before every request, because tickets expire and can be revoked.
    private ClientReply? FindObstacle(Link link, JobDriver queue)
    {
        if (context.FindPeerEntry(link.RemoteId) is not { } client)
            return new(ClientStatus.Offline, "it no longer knows this node");
        if (!context.Cluster.IsPeerAllowed(client))
            return new(ClientStatus.Mismatch, $"it belongs to the cluster {context.ClusterId}. Correct this node's Mosaik:ClusterId, Mosaik:Peers or volume");
        if (!queue.Group.Driver.Context.HasValidTickets(client.Entry, out _))
            return new(ClientStatus.Unauthorized, "its validators reject this node's tickets. Add a valid ticket with Discovery.AddTicket");
        return IsServing(queue) ? null : new(ClientStatus.Offline, $"it is offline. {queue.Group.When.Online().WaitReason?.TrimEnd('.')}");
    }

    private async Task AnswerAsync(Link link, JobDriver queue, ClientRequest request, CancellationToken termination)
    {
        using var deadline = CreateDeadline(link, termination);
        var reply = FindObstacle(link, queue);
        if (reply is null)
        {
            using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(termination);
            var execution = ExecuteAsync(queue, request, cancellation.Token);
            try
            {
                // The pending replies let the client tell a slow commit from a dead member.
                for (var i = 0; i < MaxPendingReplies; i++)
                {
                    await ((Task)execution).WaitAsync(PendingInterval, context.TimeProvider, termination).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                    if (execution.IsCompleted || !IsServing(queue))
                        break;
                    await link.SendMessageAsync(new ClientReply(ClientStatus.Pending), deadline).ConfigureAwait(false);
                }
            }
            finally
            {
                cancellation.Cancel();
                reply = await execution.ConfigureAwait(false);
            }
        }

        await link.SendMessageAsync(reply, deadline).ConfigureAwait(false);
    }
}
