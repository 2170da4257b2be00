using System.Net;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>
/// Exchanges candidate addresses for NAT traversal (docs/protocol/paths.md#hole-punching). A server advertises its addresses with
/// ADD_ADDRESS and REMOVE_ADDRESS frames. In each hole-punching round, a client sends one REACH_OUT frame per address, which asks the
/// server to probe that address.
/// </summary>
/// <param name="isClient">Whether this side is the client.</param>
/// <param name="peerLimit">The number of addresses that the peer accepts; 0 if it does not support NAT traversal.</param>
internal sealed class AddressExchange(bool isClient, int peerLimit)
{
    /// <summary>The maximum number of stored peer addresses; more are ignored.</summary>
    public const byte MaxPeerAddresses = 32;

    private const int MaxAdvertisements = 8;

    /// <summary>
    /// The address limit by which an iroh 0.97 server is recognized (iroh is a Rust peer-to-peer library). Such a server runs out of
    /// connection ids after <see cref="LegacyIrohMaxProbes"/> probes.
    /// </summary>
    private const int LegacyIrohAddressLimit = 12;

    private const int LegacyIrohMaxProbes = 3;

    private readonly List<Advertisement> _advertisements = [];

    // On a client, Number is the sequence number of the ADD_ADDRESS frame. On a server, it is the round of the REACH_OUT frame.
    private readonly List<(ulong Number, IPEndPoint Address)> _peerAddresses = [];
    private IReadOnlyList<IPEndPoint> _localAddresses = [];
    private ulong _nextSequenceNumber;
    private ulong _round;

    /// <summary>On a client, the addresses that the server has advertised.</summary>
    public IEnumerable<IPEndPoint> PeerAddresses => _peerAddresses.Select(static entry => entry.Address);

    public bool HasPendingFrames => _advertisements.Exists(static item => item.IsPending);

    private bool IsPeerLegacyIrohServer => isClient && peerLimit <= LegacyIrohAddressLimit;

    private int AdvertisementLimit => Math.Min(peerLimit, IsPeerLegacyIrohServer ? LegacyIrohMaxProbes : MaxAdvertisements);

    /// <summary>Replaces the local addresses. Returns true if any address was removed.</summary>
    public bool SetLocalAddresses(IReadOnlyList<IPEndPoint> addresses)
    {
        var anyRemoved = _localAddresses.Except(addresses).Any();
        _localAddresses = addresses;
        if (!isClient)
            UpdateAdvertisements();
        return anyRemoved;
    }

    /// <summary>
    /// Whether <paramref name="address"/> has our public IP address but a different port. Behind a NAT, the local address list has at least
    /// two entries, and starts with the public address.
    /// </summary>
    public bool IsBehindSameNat(IPEndPoint address) =>
        _localAddresses is [var publicAddress, _, ..] && publicAddress.Address.Equals(address.Address) && publicAddress.Port != address.Port;

    /// <summary>Starts a client's next REACH_OUT round and discards the previous round.</summary>
    public void BeginRound()
    {
        _round++;
        _advertisements.Clear();
        foreach (var address in _localAddresses.Take(AdvertisementLimit))
            _advertisements.Add(new Advertisement(_nextSequenceNumber++, address, SentFrameKind.ReachOut));
    }

    /// <summary>Handles ADD_ADDRESS. Returns true if the address is new and was stored.</summary>
    public bool OnAddAddress(ulong number, IPEndPoint address)
    {
        if (_peerAddresses.Contains((number, address)))
            return false;
        OnRemoveAddress(number);
        return TryStore(number, address);
    }

    public void OnRemoveAddress(ulong number) => _peerAddresses.RemoveAll(entry => entry.Number == number);

    /// <summary>Handles REACH_OUT. Returns true if the address should be probed; duplicates and old rounds are ignored.</summary>
    public bool OnReachOut(ulong round, IPEndPoint address)
    {
        if (round > _round)
        {
            _round = round;
            _peerAddresses.Clear();
        }
        return round == _round && !_peerAddresses.Contains((round, address)) && TryStore(round, address);
    }

    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames)
    {
        foreach (var item in _advertisements)
        {
            if (!item.IsPending)
                continue;
            var isWritten = item.Kind switch
            {
                SentFrameKind.ReachOut => writer.TryWriteAddress(ExtensionFrames.ReachOut, _round, item.Address),
                SentFrameKind.AddAddress => writer.TryWriteAddress(ExtensionFrames.AddAddress, item.Number, item.Address),
                _ => writer.TryWriteExtension(ExtensionFrames.RemoveAddress, item.Number),
            };
            if (!isWritten)
                return;
            item.IsPending = false;
            frames.Add(new SentFrame(item.Kind, item.Number));
        }
    }

    /// <summary>Frees the slot of a removed address, so that another can be advertised.</summary>
    public void OnRemovalAcknowledged(ulong number)
    {
        _advertisements.RemoveAll(item => item.Number == number);
        UpdateAdvertisements();
    }

    /// <summary>Retransmits a lost frame unless it is outdated.</summary>
    public void OnLost(SentFrameKind kind, ulong number)
    {
        if (_advertisements.Find(item => item.Number == number && item.Kind == kind) is { } lostItem)
            lostItem.IsPending = true;
    }

    /// <summary>
    /// Updates the advertisements to match the local addresses. A removed address counts toward the peer's address limit until the removal
    /// is acknowledged, because iroh closes the connection if the limit is exceeded.
    /// </summary>
    private void UpdateAdvertisements()
    {
        IPEndPoint[] desiredAddresses = [.. _localAddresses.Take(AdvertisementLimit)];
        foreach (var item in _advertisements.Where(item => item.Kind == SentFrameKind.AddAddress && !desiredAddresses.Contains(item.Address)))
            (item.Kind, item.IsPending) = (SentFrameKind.RemoveAddress, true);
        foreach (var address in desiredAddresses)
        {
            if (_advertisements.Count < peerLimit
                && !_advertisements.Exists(item => item.Kind == SentFrameKind.AddAddress && item.Address.Equals(address)))
                _advertisements.Add(new Advertisement(_nextSequenceNumber++, address, SentFrameKind.AddAddress));
        }
    }

    private bool TryStore(ulong number, IPEndPoint address)
    {
        if (_peerAddresses.Count == MaxPeerAddresses || !IsValidCandidate(address))
            return false;
        _peerAddresses.Add((number, address));
        return true;
    }

    /// <summary>
    /// Whether a peer's address may be probed. Only unicast addresses are accepted. Loopback addresses are accepted only if this endpoint
    /// listens on loopback, so that a peer cannot direct our packets at local services.
    /// </summary>
    private bool IsValidCandidate(IPEndPoint target)
    {
        const byte FirstMulticastOctet = 224;
        var bytes = target.Address.GetAddressBytes();
        var isUnusableIPv4 = bytes is [0 or >= FirstMulticastOctet, _, _, _];
        var isUnusableIPv6 = target.Address.Equals(IPAddress.IPv6Any) || target.Address.IsIPv6Multicast || target.Address.IsIPv6LinkLocal;
        if (target.Port == 0 || isUnusableIPv4 || isUnusableIPv6)
            return false;
        return !IPAddress.IsLoopback(target.Address) || _localAddresses.Any(static local => IPAddress.IsLoopback(local.Address));
    }

    private sealed class Advertisement(ulong number, IPEndPoint address, SentFrameKind kind)
    {
        public ulong Number => number;

        public IPEndPoint Address => address;

        public SentFrameKind Kind { get; set; } = kind;

        public bool IsPending { get; set; } = true;
    }
}
