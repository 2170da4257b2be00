using System.Net;

namespace Mosaik.Mainline.Protocol;

/// <summary>An iterative Kademlia lookup: queries the nodes closest to a target for closer nodes, until no closer node is found.</summary>
/// <remarks>
/// Candidates whose id is valid for their IP address ("secure" in BEP 42) rank first. Ties are ranked by distance to the target. The lookup
/// queries the 20 best candidates that have not failed, and finishes when all of them have responded. An item can then be stored on the 20
/// closest nodes that returned a write token.
/// </remarks>
/// <param name="target">The id to look up.</param>
/// <param name="publicKey">The public key of the item to fetch, or null to look up nodes without fetching an item.</param>
/// <param name="salt">The item's salt.</param>
internal sealed class Lookup(NodeId target, ReadOnlyMemory<byte>? publicKey = null, ReadOnlyMemory<byte> salt = default)
{
    private const int MaxCandidates = 256;
    private const int MaxSeenEndPoints = 4096;

    private readonly List<Candidate> _candidates = []; // best first
    private readonly HashSet<IPEndPoint> _seenEndPoints = [];
    private readonly Queue<IPEndPoint> _bootstrapNodes = [];
    private readonly List<(DhtContact Node, ReadOnlyMemory<byte> Token)> _responders = [];

    public NodeId Target { get; } = target;

    public ReadOnlyMemory<byte>? PublicKey { get; } = publicKey;

    public ReadOnlyMemory<byte> Salt { get; } = salt;

    /// <summary>The most recent item that was found.</summary>
    public MutableItem? Item { get; private set; }

    public int ResponseCount { get; private set; }

    public int InFlightCount { get; private set; }

    public Action<Lookup, TimeSpan>? OnCompleted { get; init; }

    /// <summary>The closest nodes that returned a write token, with their tokens.</summary>
    public IEnumerable<(DhtContact Node, ReadOnlyMemory<byte> Token)> ClosestRespondersWithTokens =>
        _responders.OrderBy(r => r.Node.Id.DistanceTo(Target).SortKey).Take(RoutingTable.BucketSize);

    private IEnumerable<Candidate> BestCandidates => _candidates.Take(RoutingTable.BucketSize);

    public bool IsFinished => InFlightCount == 0 && _bootstrapNodes.Count == 0 && !BestCandidates.Any(static c => !c.IsQueried);

    /// <summary>Adds a node whose id is not known yet.</summary>
    public void AddBootstrapNode(IPEndPoint endPoint)
    {
        if (_seenEndPoints.Add(endPoint))
            _bootstrapNodes.Enqueue(endPoint);
    }

    /// <summary>Adds a node, unless it was seen before or too many candidates share its IP address.</summary>
    public void AddCandidate(DhtContact node)
    {
        if (_seenEndPoints.Count >= MaxSeenEndPoints || !RoutingTable.IsWithinAddressLimit(_candidates.Select(static c => c.Node), node))
            return;
        if (_seenEndPoints.Add(node.EndPoint))
            Insert(new Candidate(node));
    }

    /// <summary>Returns the next node to query, or null if there is none or <paramref name="maxInFlight"/> is reached.</summary>
    public IPEndPoint? TakeNextToQuery(int maxInFlight)
    {
        if (InFlightCount >= maxInFlight)
            return null;
        var next = _bootstrapNodes.TryDequeue(out var bootstrapNode) ? bootstrapNode : null;
        if (next is null && BestCandidates.FirstOrDefault(static c => !c.IsQueried) is { } candidate)
        {
            candidate.IsQueried = true;
            next = candidate.Node.EndPoint;
        }

        if (next is not null)
            InFlightCount++;
        return next;
    }

    public void OnResponse(DhtContact sender, ReadOnlyMemory<byte>? token, IEnumerable<DhtContact> nodes, MutableItem? item)
    {
        InFlightCount--;
        ResponseCount++;
        Remove(sender.EndPoint); // re-rank the responder: its actual id may differ from the id that another node reported
        if (RoutingTable.IsWithinAddressLimit(_candidates.Select(static c => c.Node), sender))
            Insert(new Candidate(sender) { IsQueried = true });
        if (token is { } writeToken)
            _responders.Add((sender, writeToken));
        // Ignore private addresses that a public node reports. Otherwise any internet host could direct queries into the local network.
        foreach (var node in nodes.Where(n => !NodeId.IsPrivate(n.EndPoint.Address) || NodeId.IsPrivate(sender.EndPoint.Address)))
            AddCandidate(node);
        if (item is not null && item.IsMoreRecentThan(Item) && item.IsValid())
            Item = item;
    }

    /// <summary>Drops a candidate whose query timed out or returned an error or an invalid response.</summary>
    public void OnFailure(IPEndPoint endPoint)
    {
        InFlightCount--;
        Remove(endPoint);
    }

    private void Remove(IPEndPoint endPoint) => _candidates.RemoveAll(c => c.Node.EndPoint.Equals(endPoint));

    private void Insert(Candidate candidate)
    {
        var index = _candidates.FindIndex(c => IsBetter(candidate.Node, c.Node));
        _candidates.Insert(index < 0 ? _candidates.Count : index, candidate);
        if (_candidates.Count > MaxCandidates)
            _candidates.RemoveAt(MaxCandidates);
    }

    private bool IsBetter(DhtContact node, DhtContact other) => node.IsSecure != other.IsSecure
        ? node.IsSecure
        : node.Id.DistanceTo(Target).SortKey.CompareTo(other.Id.DistanceTo(Target).SortKey) < 0;

    private sealed class Candidate(DhtContact node)
    {
        public DhtContact Node { get; } = node;

        public bool IsQueried { get; set; }
    }
}
