using System.Net;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>
/// The ends tell each other where they may be reached (docs/protocol/paths.md#hole-punching). A server keeps its client up to date
/// with ADD_ADDRESS and REMOVE_ADDRESS; a client names its own in rounds of REACH_OUT, each of which asks the server to probe them.
/// </summary>
/// <param name="isClient">Our role.</param>
/// <param name="peerLimit">How many of our addresses the peer takes; 0 if it knows nothing of all this.</param>
internal sealed class AddressExchange(bool isClient, int peerLimit)
{
    /// <summary>Addresses of the peer that are kept; more are ignored.</summary>
    public const byte MaxPeerAddresses = 32;

    /// <summary>Addresses of ours that are told.</summary>
    private const int MaxOwnAddresses = 8;

    /// <summary>The limit of iroh 0.97, whose servers have connection ids for <see cref="ProbedByEarlyIroh"/> probes.</summary>
    private const int LimitOfEarlyIroh = 12;

    private const int ProbedByEarlyIroh = 3;

    private readonly List<Told> _told = [];
    private readonly List<(ulong Number, IPEndPoint Address)> _ofPeer = [];
    private IReadOnlyList<IPEndPoint> _own = [];
    private ulong _nextNumber;
    private ulong _round;

    /// <summary>On a client: where its server says that it is.</summary>
    public IEnumerable<IPEndPoint> OfPeer => _ofPeer.Select(static entry => entry.Address);

    /// <summary>Whether frames wait to be written.</summary>
    public bool HasPendingFrames => _told.Exists(static told => told.MustSend);

    private int Limit => Math.Min(peerLimit, isClient && peerLimit <= LimitOfEarlyIroh ? ProbedByEarlyIroh : MaxOwnAddresses);

    /// <summary>Our addresses are these from now on; true if one of those before is not among them.</summary>
    public bool SetOwn(IReadOnlyList<IPEndPoint> addresses)
    {
        var hasLost = _own.Except(addresses).Any();
        _own = addresses;
        if (!isClient)
            Announce();
        return hasLost;
    }

    /// <summary>Whether an address is another port of the public one, which is our first: then the peer is behind the same router.</summary>
    public bool IsAtOurRouter(IPEndPoint address) => _own is [var first, _, ..] && first.Address.Equals(address.Address) && first.Port != address.Port;

    /// <summary>A client names its addresses anew; what is left of the round before does not matter any more.</summary>
    public void BeginRound()
    {
        _round++;
        _told.Clear();
        foreach (var address in _own.Take(Limit))
            _told.Add(new Told(_nextNumber++, address, SentFrameKind.ReachOut));
    }

    /// <summary>ADD_ADDRESS; true if it is news.</summary>
    public bool OnAdded(ulong number, IPEndPoint address)
    {
        if (_ofPeer.Contains((number, address)))
            return false;
        OnRemoved(number);
        return TryKeep(number, address);
    }

    /// <summary>REMOVE_ADDRESS.</summary>
    public void OnRemoved(ulong number) => _ofPeer.RemoveAll(entry => entry.Number == number);

    /// <summary>REACH_OUT; true if the address is to be probed: once in its round, and not for a round that is over.</summary>
    public bool OnReachOut(ulong round, IPEndPoint address)
    {
        if (round > _round)
        {
            _round = round;
            _ofPeer.Clear();
        }
        return round == _round && !_ofPeer.Contains((round, address)) && TryKeep(round, address);
    }

    /// <summary>Writes what fits.</summary>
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

    /// <summary>The client has forgotten an address, and has room for another one.</summary>
    public void OnRemovalAcknowledged(ulong number)
    {
        _told.RemoveAll(told => told.Number == number);
        Announce();
    }

    /// <summary>A frame is sent again while it is true.</summary>
    public void OnLost(SentFrameKind kind, ulong number)
    {
        if (_told.Find(told => told.Number == number && told.Kind == kind) is { } lost)
            lost.MustSend = true;
    }

    /// <summary>What is being taken back still counts: iroh ends a connection that names more than it allows.</summary>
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

    /// <summary>One host, and this one only if we listen on loopback ourselves: nobody is to aim our packets at its services.</summary>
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
