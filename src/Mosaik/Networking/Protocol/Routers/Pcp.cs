using System.Buffers.Binary;
using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>The MAP opcode of the Port Control Protocol (RFC 6887 §7, §11).</summary>
/// <param name="nonce">Identifies the mapping. It is required to renew or delete the mapping.</param>
internal sealed class Pcp(byte[] nonce) : MappingProtocol
{
    /// <summary>The router's port for both PCP and NAT-PMP.</summary>
    public const int Port = 5351;

    public const int NonceLength = 12;

    private const byte Version = 2, Map = 1, ResponseBit = 0x80, Udp = 17;
    private const int Length = 60;
    private const int ResultAt = 3, LifetimeAt = 4, ClientAt = 8, NonceAt = 24, ProtocolAt = 36, InsidePortAt = 40, OutsidePortAt = 42, OutsideAt = 44;

    private MappingPlace _place = null!; // set by BeginMapping
    private int? _grantedPort;
    private uint _seconds;

    public override string Name => "PCP";

    public override RouterQuestion Question
    {
        get
        {
            // Suggest the previous port, so that a restarted router assigns it again. A delete request suggests no port (§15.1).
            var wish = _seconds == 0 ? 0 : _grantedPort ?? _place.Inside.Port;
            var request = new byte[Length];
            (request[0], request[1], request[ProtocolAt]) = (Version, Map, Udp);
            BinaryPrimitives.WriteUInt32BigEndian(request.AsSpan(LifetimeAt), _seconds);
            _place.Inside.Address.MapToIPv6().GetAddressBytes().CopyTo(request, ClientAt);
            nonce.CopyTo(request, NonceAt);
            BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(InsidePortAt), (ushort)_place.Inside.Port);
            BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(OutsidePortAt), (ushort)wish);
            IPAddress.Any.MapToIPv6().GetAddressBytes().CopyTo(request, OutsideAt);
            return new RouterQuestion.Datagram(request, new IPEndPoint(_place.Router, Port));
        }
    }

    public override void BeginAsking(MappingPlace place, uint seconds) => (_place, _seconds) = (place, seconds);

    public override void BeginGivingBack() => _seconds = 0;

    public override MappingStep? Read(int port, ReadOnlySpan<byte> datagram)
    {
        const byte UnsupportedVersion = 1;
        if (port != Port || datagram.Length <= ResultAt)
            return null;
        // A router that supports only NAT-PMP also responds with this result (§9).
        if (datagram[0] != Version)
            return datagram[ResultAt] == UnsupportedVersion ? new MappingStep.Refused(
                "the router does not support this protocol version") : null;
        if (datagram.Length < Length || datagram[1] != (Map | ResponseBit) || !datagram.Slice(NonceAt, NonceLength).SequenceEqual(nonce)
            || datagram[ProtocolAt] != Udp || BinaryPrimitives.ReadUInt16BigEndian(datagram[InsidePortAt..]) != _place.Inside.Port)
        {
            return null;
        }

        if (datagram[ResultAt] != 0)
            return new MappingStep.Refused($"result {datagram[ResultAt]}");
        var address = new IPAddress(datagram[OutsideAt..Length]);
        var outside = new IPEndPoint(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address, BinaryPrimitives.ReadUInt16BigEndian(datagram[OutsidePortAt..]));
        _grantedPort = _seconds == 0 ? null : outside.Port;
        return new MappingStep.Granted(outside, TimeSpan.FromSeconds(BinaryPrimitives.ReadUInt32BigEndian(datagram[LifetimeAt..])));
    }
}
