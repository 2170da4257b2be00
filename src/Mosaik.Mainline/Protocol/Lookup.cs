using System.Net;

namespace Mosaik.Mainline.Protocol;

/// <summary>An iterative Kademlia lookup: queries the nodes closest to a target for closer nodes, until no closer node is found.</summary>
/// <remarks>
/// Candidates with secure ids (BEP 42) rank first, then candidates closer to the target. The lookup queries the best 20 that have not
/// failed. Once they have all responded, the 20 closest nodes that returned a write token are responsible for storing the item.
/// </remarks>
internal sealed class Lookup
{
    private const int MaxCandidates = 256;
    private const int MaxHeardOf = 4096;

    private readonly List<Candidate> _candidates = []; // best first
    private readonly HashSet<IPEndPoint> _heardOf = [];
    private readonly Queue<IPEndPoint> _starts = [];
    private readonly List<(DhtContact Node, ReadOnlyMemory<byte> Token)> _responders = [];

    /// <summary>Creates a lookup without candidates.</summary>
    /// <param name="target">The id to look up.</param>
    /// <param name="publicKey">The key of the item to fetch, or null to find only nodes.</param>
    /// <param name="salt">The item's salt.</param>
    public Lookup(NodeId target, ReadOnlyMemory<byte>? publicKey = null, ReadOnlyMemory<byte> salt = default)
    {
        Target = target;
        PublicKey = publicKey;
        Salt = salt;
    }

    public NodeId Target { get; }

    public ReadOnlyMemory<byte>? PublicKey { get; }

    public ReadOnlyMemory<byte> Salt { get; }

    /// <summary>The most recent item that was found.</summary>
    public MutableItem? Item { get; private set; }

    public int Answers { get; private set; }

    /// <summary>The number of pending queries.</summary>
    public int InFlight { get; private set; }

    public Action<Lookup, TimeSpan>? Ended { get; init; }

    /// <summary>The closest nodes that returned a write token, with their tokens.</summary>
    public IEnumerable<(DhtContact Node, ReadOnlyMemory<byte> Token)> Responders =>
        _responders.OrderBy(r => r.Node.Id.DistanceTo(Target).Order).Take(RoutingTable.BucketSize);

    private IEnumerable<Candidate> Best => _candidates.Take(RoutingTable.BucketSize);

    public bool IsFinished => InFlight == 0 && _starts.Count == 0 && !Best.Any(static c => !c.IsAsked);

    /// <summary>Adds a node whose id is not known yet.</summary>
    public void AddStart(IPEndPoint endPoint)
    {
        if (_heardOf.Add(endPoint))
            _starts.Enqueue(endPoint);
    }

    public void Add(DhtContact node)
    {
        if (_heardOf.Count < MaxHeardOf && RoutingTable.MayJoin(_candidates.Select(static c => c.Node), node) && _heardOf.Add(node.EndPoint))
            Insert(new Candidate(node));
    }

    /// <summary>Returns the next node to query, or null if there is none or <paramref name="maxInFlight"/> is reached.</summary>
    public IPEndPoint? TakeNext(int maxInFlight)
    {
        if (InFlight >= maxInFlight)
            return null;
        var next = _starts.TryDequeue(out var start) ? start : null;
        if (next is null && Best.FirstOrDefault(static c => !c.IsAsked) is { } candidate)
        {
            candidate.IsAsked = true;
            next = candidate.Node.EndPoint;
        }

        if (next is not null)
            InFlight++;
        return next;
    }

    public void OnAnswer(DhtContact from, ReadOnlyMemory<byte>? token, IEnumerable<DhtContact> nodes, MutableItem? item)
    {
        InFlight--;
        Answers++;
        Remove(from.EndPoint); // its real id may differ from the id that another node reported
        if (RoutingTable.MayJoin(_candidates.Select(static c => c.Node), from))
            Insert(new Candidate(from) { IsAsked = true });
        if (token is { } given)
            _responders.Add((from, given));
        // A node with a public address must not be able to direct queries to private addresses.
        foreach (var node in nodes.Where(n => !NodeId.IsPrivate(n.EndPoint.Address) || NodeId.IsPrivate(from.EndPoint.Address)))
            Add(node);
        if (item is not null && item.IsMoreRecentThan(Item) && item.IsValid())
            Item = item;
    }

    /// <summary>Drops a candidate whose query timed out or returned an error or an invalid response.</summary>
    public void OnFailure(IPEndPoint endPoint)
    {
        InFlight--;
        Remove(endPoint);
    }

    private void Remove(IPEndPoint endPoint) => _candidates.RemoveAll(c => c.Node.EndPoint.Equals(endPoint));

    private void Insert(Candidate candidate)
    {
        var at = _candidates.FindIndex(c => IsBetter(candidate.Node, c.Node));
        _candidates.Insert(at < 0 ? _candidates.Count : at, candidate);
        if (_candidates.Count > MaxCandidates)
            _candidates.RemoveAt(MaxCandidates);
    }

    private bool IsBetter(DhtContact node, DhtContact other) => node.IsSecure != other.IsSecure
        ? node.IsSecure
        : node.Id.DistanceTo(Target).Order.CompareTo(other.Id.DistanceTo(Target).Order) < 0;

    private sealed class Candidate(DhtContact node)
    {
        public DhtContact Node { get; } = node;

        public bool IsAsked { get; set; }
    }
}
