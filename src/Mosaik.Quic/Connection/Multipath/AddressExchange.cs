using System.Net;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>
/// Exchanges candidate addresses for NAT traversal (docs/protocol/paths.md#hole-punching). A server advertises its addresses with
/// ADD_ADDRESS and REMOVE_ADDRESS. A client sends its addresses in rounds of REACH_OUT, which ask the server to probe them.
/// </summary>
/// <param name="isClient">Whether this side is the client.</param>
/// <param name="peerLimit">The number of addresses that the peer accepts; 0 if it does not support NAT traversal.</param>
internal sealed class AddressExchange(bool isClient, int peerLimit)
{
    /// <summary>The maximum number of stored peer addresses; more are ignored.</summary>
    public const byte MaxPeerAddresses = 32;

    private const int MaxOwnAddresses = 8;

    /// <summary>The address limit of iroh 0.97, whose servers have connection ids for only <see cref="ProbedByEarlyIroh"/> probes.</summary>
    private const int LimitOfEarlyIroh = 12;

    private const int ProbedByEarlyIroh = 3;

    private readonly List<Told> _told = [];
    private readonly List<(ulong Number, IPEndPoint Address)> _ofPeer = [];
    private IReadOnlyList<IPEndPoint> _own = [];
    private ulong _nextNumber;
    private ulong _round;

    /// <summary>On a client, the addresses that the server has advertised.</summary>
    public IEnumerable<IPEndPoint> OfPeer => _ofPeer.Select(static entry => entry.Address);

    /// <summary>Whether frames wait to be written.</summary>
    public bool HasPendingFrames => _told.Exists(static told => told.MustSend);

    private int Limit => Math.Min(peerLimit, isClient && peerLimit <= LimitOfEarlyIroh ? ProbedByEarlyIroh : MaxOwnAddresses);

    /// <summary>Replaces the local addresses. Returns true if any address was removed.</summary>
    public bool SetOwn(IReadOnlyList<IPEndPoint> addresses)
    {
        var hasLost = _own.Except(addresses).Any();
        _own = addresses;
        if (!isClient)
            Announce();
        return hasLost;
    }

    /// <summary>Whether <paramref name="address"/> is another port of our public address (the first local address).</summary>
    public bool IsAtOurRouter(IPEndPoint address) => _own is [var first, _, ..] && first.Address.Equals(address.Address) && first.Port != address.Port;

    /// <summary>Starts a client's next REACH_OUT round and discards the previous round.</summary>
    public void BeginRound()
    {
        _round++;
        _told.Clear();
        foreach (var address in _own.Take(Limit))
            _told.Add(new Told(_nextNumber++, address, SentFrameKind.ReachOut));
    }

    /// <summary>Handles ADD_ADDRESS. Returns true if the address is new and was stored.</summary>
    public bool OnAdded(ulong number, IPEndPoint address)
    {
        if (_ofPeer.Contains((number, address)))
            return false;
        OnRemoved(number);
        return TryKeep(number, address);
    }

    /// <summary>Handles REMOVE_ADDRESS.</summary>
    public void OnRemoved(ulong number) => _ofPeer.RemoveAll(entry => entry.Number == number);

    /// <summary>Handles REACH_OUT. Returns true if the address should be probed; duplicates and old rounds are ignored.</summary>
    public bool OnReachOut(ulong round, IPEndPoint address)
    {
        if (round > _round)
        {
            _round = round;
            _ofPeer.Clear();
        }
        return round == _round && !_ofPeer.Contains((round, address)) && TryKeep(round, address);
    }

    /// <summary>Writes the pending frames that fit.</summary>
    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames)
    {
        foreach (var told in _told)
        {
            if (!told.MustSend)
                continue;
            var isWritten = told.Kind switch
            {
                SentFrameKind.ReachOut => writer.TryWriteAddress(ExtensionFrames.ReachOut, _round, told.Address),
                SentFrameKind.AddAddress => writer.TryWriteAddress(ExtensionFrames.AddAddress, told.Number, told.Address),
                _ => writer.TryWriteExtension(ExtensionFrames.RemoveAddress, told.Number),
            };
            if (!isWritten)
                return;
            told.MustSend = false;
            frames.Add(new SentFrame(told.Kind, told.Number));
        }
    }

    /// <summary>Frees the slot of a removed address, so that another can be advertised.</summary>
    public void OnRemovalAcknowledged(ulong number)
    {
        _told.RemoveAll(told => told.Number == number);
        Announce();
    }

    /// <summary>Retransmits a lost frame unless it is outdated.</summary>
    public void OnLost(SentFrameKind kind, ulong number)
    {
        if (_told.Find(told => told.Number == number && told.Kind == kind) is { } lost)
            lost.MustSend = true;
    }

    /// <summary>
    /// Updates the advertisements. Unacknowledged removals count toward the peer's limit, because iroh closes a connection that exceeds it.
    /// </summary>
    private void Announce()
    {
        IPEndPoint[] wanted = [.. _own.Take(Limit)];
        foreach (var told in _told.Where(told => told.Kind == SentFrameKind.AddAddress && !wanted.Contains(told.Address)))
            (told.Kind, told.MustSend) = (SentFrameKind.RemoveAddress, true);
        foreach (var address in wanted)
        {
            if (_told.Count < peerLimit && !_told.Exists(told => told.Kind == SentFrameKind.AddAddress && told.Address.Equals(address)))
                _told.Add(new Told(_nextNumber++, address, SentFrameKind.AddAddress));
        }
    }

    private bool TryKeep(ulong number, IPEndPoint address)
    {
        if (_ofPeer.Count == MaxPeerAddresses || !MayBePeer(address))
            return false;
        _ofPeer.Add((number, address));
        return true;
    }

    /// <summary>
    /// Accepts only unicast addresses, and loopback only if we listen on it, so that a peer cannot direct our packets at local services.
    /// </summary>
    private bool MayBePeer(IPEndPoint at)
    {
        const byte FirstMulticast = 224;
        var bytes = at.Address.GetAddressBytes();
        if (at.Port == 0 || at.Address.Equals(IPAddress.IPv6Any) || at.Address.IsIPv6Multicast || at.Address.IsIPv6LinkLocal
            || bytes is [0 or >= FirstMulticast, _, _, _])
        {
            return false;
        }
        return !IPAddress.IsLoopback(at.Address) || _own.Any(static own => IPAddress.IsLoopback(own.Address));
    }

    private sealed class Told(ulong number, IPEndPoint address, SentFrameKind kind)
    {
        public ulong Number => number;

        public IPEndPoint Address => address;

        public SentFrameKind Kind { get; set; } = kind;

        public bool MustSend { get; set; } = true;
    }
}
