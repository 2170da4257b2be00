using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Jobs.Protocol.Clients;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Jobs.Driver.Clients;

/// <summary>
/// Finds the members of a work queue in the catalog, and opens a client's link to one of them (docs/protocol/jobs.md#clients). Only
/// <see cref="FindMembers"/> is thread-safe.
/// </summary>
internal sealed class MemberDialer(GroupsContext context, QueueIdentity identity, WorkQueueOptions options, Layout? layout)
{
    private const int RttStepMs = 5; // members whose round-trip times are this similar share the clients

    private static readonly ClientReply UnknownToMember = new(ClientStatus.Offline, "it does not know this node");

    private readonly GroupKey _key = GroupKey.FromName(identity.Key.Secret, options.Secret);
    private readonly Dictionary<PeerId, TimeSpan> _failedAt = []; // only the members that are in the catalog

    public GroupId IdWithoutSafety { get; } = identity.ComputeIdWithoutSafety(options);

    /// <summary>Names the member in a reply that is not <see cref="ClientStatus.Done"/>.</summary>
    public static ClientReply DescribeFailure(PeerId member, ClientReply reply) =>
        reply with { Message = $"the member {member:N} did not serve this client: {reply.Message}" };

    /// <summary>Returns the members that may vote. A learner's quotas and lifetime, such as those of the CLI, are not the queue's.</summary>
    public List<DiscoveredGroup> FindMembers()
    {
        context.Cluster.Refresh(); // also decodes the peers' latest announcements
        return context.Definitions.PeerDefinitionCache.Find(GroupDefinition.GetCollectionFamily(_key))
            .FindAll(static member => member.HasFlags(GroupStateFlags.Voter) && !member.HasFlags(GroupStateFlags.Suspended));
    }

    /// <summary>Makes the next <see cref="ConnectAsync"/> try a member last.</summary>
    public void Demote(PeerId member) => _failedAt[member] = context.Now;

    /// <summary>
    /// Tries each member in turn, and returns a link with the member's first reply. Without a link, the reply describes the failure. Its
    /// status is <see cref="ClientStatus.Offline"/>, unless every member has refused this client.
    /// </summary>
    public async Task<(Link? Link, ClientReply Reply)> ConnectAsync(TimeSpan timeoutPerMember, CancellationToken cancellationToken)
    {
        var members = FindMembers();
        foreach (var peer in _failedAt.Keys.Where(peer => !members.Exists(member => member.Peer == peer)).ToList())
            _failedAt.Remove(peer);

        // A member with which the node has a connection is probably alive.
        var candidates = (
            from member in members
            let entry = context.FindPeerEntry(member.Peer.GetValueOrDefault())
            where entry is not null
            let rtt = context.Discovery.Driver.Node.TryGetRtt(entry.Id) ?? TimeSpan.MaxValue
            let tieBreaker = context.Random.NextUInt64()
            orderby _failedAt.GetValueOrDefault(entry.Id, TimeSpan.MinValue), (long)(rtt.TotalMilliseconds / RttStepMs), tieBreaker
            select (Group: member.Id, Entry: entry)).ToList();
        List<ClientReply> failures = [];
        foreach (var (group, entry) in candidates)
        {
            var (link, reply) = await TryMemberAsync(group, entry, timeoutPerMember, cancellationToken).ConfigureAwait(false);
            if (link is not null)
                return (link, reply);
            Demote(entry.Id);
            failures.Add(DescribeFailure(entry.Id, reply));
        }

        if (failures.MaxBy(static reply => reply.Status) is not { } failure) // a refusal explains more than silence does
        {
            const string Missing = "no running voter announces a queue with this name and Secret. Start the queue's members, or correct those settings.";
            return (null, new(ClientStatus.Offline, WaitReasons.Join([Missing, .. context.Discovery.Driver.GetLikelyCauses()]).TrimEnd('.')));
        }

        // An exchange of catalogs may have revealed further members.
        var haveAllRefused = failures.TrueForAll(static reply => reply.Status != ClientStatus.Offline) && FindMembers().Count <= members.Count;
        return (null, haveAllRefused ? failure : failure with { Status = ClientStatus.Offline });
    }

    /// <summary>Returns why this client must not send its jobs to a member, or null.</summary>
    public ClientReply? FindObjection(PeerId member)
    {
        if (context.FindPeerEntry(member) is not { } entry)
            return new(ClientStatus.Offline, "it has left the network");
        if (!context.Cluster.IsPeerAllowed(entry))
            return new(ClientStatus.Mismatch, $"it does not belong to the cluster {context.ClusterId}. Correct Mosaik:ClusterId or Mosaik:Peers");
        if (!context.Cluster.AllowsBootstrap(requiresQuorum: false, isPersisted: false)) // whether the configured cluster id is confirmed
            return new(ClientStatus.Offline, $"the cluster {context.ClusterId} has not been found. Check Mosaik:ClusterId and Mosaik:Peers");
        return HasValidTickets(entry.Entry) ? null : new(ClientStatus.Unauthorized, "this node's validators reject its tickets. Give the client the members' Tickets");
    }

    private bool HasValidTickets(PeerEntry entry)
    {
        try
        {
            return options.Tickets.Count == 0 || entry.ValidateTickets(options.Tickets, context.TimeProvider.GetUtcNow(), out _);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            if (context.LogLimiter.ShouldLog(nameof(GroupsLog.ValidatorFailed), out _))
                GroupsLog.ValidatorFailed(context.Logger, error, IdWithoutSafety, entry.Id);
            return false;
        }
    }

    private async Task<(Link? Link, ClientReply Reply)> TryMemberAsync(GroupId group, SignedPeerEntry entry, TimeSpan timeout, CancellationToken cancellationToken)
    {
        // A refusal counts only after an exchange of catalogs. The exchange gives both nodes each other's current tickets.
        using var deadline = new Deadline(context.TimeProvider, timeout, "Connecting", entry.Id, stallTimeout: null, cancellationToken);
        try
        {
            var result = await HandshakeAsync(group, entry, deadline).ConfigureAwait(false);
            if (result.Reply.Status != ClientStatus.Unauthorized && result.Reply != UnknownToMember)
                return result;
            await context.Discovery.SyncIgnoringClockSkewAsync(entry.Entry.Address, deadline.Token).ConfigureAwait(false);
            return await HandshakeAsync(group, entry, deadline).ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException || (error is OperationCanceledException && deadline.IsExpired))
        {
            return (null, new(ClientStatus.Offline, error is MosaikException ? error.Message.TrimEnd('.') : "it did not answer in time"));
        }
    }

    private async Task<(Link? Link, ClientReply Reply)> HandshakeAsync(GroupId group, SignedPeerEntry entry, Deadline deadline)
    {
        if (FindObjection(entry.Id) is { } objection)
            return (null, objection);
        var node = context.Discovery.Driver.Node;
        Link? link = null;
        var isAccepted = false;
        try
        {
            link = await node.OpenLinkAsync(WireProtocol.QueueClients, entry.Entry.Address, node.Termination, deadline.Token).ConfigureAwait(false);
            var (idWithoutSafety, proof) = (IdWithoutSafety, link.CreateProof(_key, group, context.LocalId));
            var schema = layout is { Encoded.Length: <= GroupLayouts.MaxBytes } ? layout.Encoded.ToArray() : [];
            var hello = new ClientHello(group.AsSpan().ToArray(), proof, idWithoutSafety.AsSpan().ToArray(), identity.Type, schema);
            await link.SendMessageAsync(hello, deadline).ConfigureAwait(false);
            var welcome = await link.ReceiveMessageAsync<ClientWelcome>(deadline).ConfigureAwait(false);
            if (!link.IsValidProof(welcome.Proof, _key, group))
                return (null, new(ClientStatus.Offline, "it does not know the queue's secret"));
            var reply = link.Validate(welcome.Reply);
            isAccepted = reply.Status == ClientStatus.Done;
            link.Receiver.MaxPayload = ClientRequest.MaxBytes;
            return (isAccepted ? link : null, reply.Status is ClientStatus.Done or > ClientStatus.Offline ? reply : reply with { Status = ClientStatus.Offline });
        }
        catch (LinkException error) when (error.RemoteCode == CloseCode.UnknownPeer || error.RemoteCode == CloseCode.GroupNotFound)
        {
            return (null, error.RemoteCode == CloseCode.UnknownPeer ? UnknownToMember : new(ClientStatus.Offline, "it has no open work queue with this name"));
        }
        finally
        {
            if (link is not null && !isAccepted)
                await link.DisposeAsync().ConfigureAwait(false);
        }
    }
}
