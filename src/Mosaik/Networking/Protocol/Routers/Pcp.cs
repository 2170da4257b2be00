using System.Buffers.Binary;
using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>Asks the router to forward a UDP port, with the MAP opcode of the Port Control Protocol (RFC 6887 §7, §11).</summary>
/// <param name="nonce">Identifies the mapping. It is required to renew or delete the mapping.</param>
internal sealed class Pcp(byte[] nonce) : MappingProtocol
{
    /// <summary>The router's port for both PCP and NAT-PMP.</summary>
    public const int Port = 5351;

    public const int NonceLength = 12;

    private const byte Version = 2, MapOpcode = 1, ResponseBit = 0x80, UdpProtocolNumber = 17;
    private const int MessageLength = 60;
    private const int VersionOffset = 0, OpcodeOffset = 1, ResultOffset = 3, LifetimeOffset = 4, ClientIpOffset = 8;
    private const int NonceOffset = 24, ProtocolOffset = 36, InternalPortOffset = 40, ExternalPortOffset = 42, ExternalIpOffset = 44;

    private MappingTarget _target = null!; // set by BeginMapping
    private int? _grantedPort;
    private uint _lifetimeSeconds;

    public override string Name => "PCP";

    public override RouterRequest CurrentRequest
    {
        get
        {
            // Suggest the previous port, so that a restarted router assigns it again. A lifetime of 0 deletes the mapping, and such a
            // request suggests no port (§15.1).
            var suggestedPort = _lifetimeSeconds == 0 ? 0 : _grantedPort ?? _target.InternalEndPoint.Port;
            var request = new byte[MessageLength];
            request[VersionOffset] = Version;
            request[OpcodeOffset] = MapOpcode;
            request[ProtocolOffset] = UdpProtocolNumber;
            BinaryPrimitives.WriteUInt32BigEndian(request.AsSpan(LifetimeOffset), _lifetimeSeconds);
            _target.InternalEndPoint.Address.MapToIPv6().GetAddressBytes().CopyTo(request, ClientIpOffset);
            nonce.CopyTo(request, NonceOffset);
            BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(InternalPortOffset), (ushort)_target.InternalEndPoint.Port);
            BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(ExternalPortOffset), (ushort)suggestedPort);
            IPAddress.Any.MapToIPv6().GetAddressBytes().CopyTo(request, ExternalIpOffset);
            return new RouterRequest.Datagram(request, new IPEndPoint(_target.Router, Port));
        }
    }

    public override void BeginMapping(MappingTarget target, uint lifetimeSeconds) => (_target, _lifetimeSeconds) = (target, lifetimeSeconds);

    public override void BeginRelease() => _lifetimeSeconds = 0;

    public override MappingStep? HandleResponse(int port, ReadOnlySpan<byte> datagram)
    {
        const byte Success = 0, UnsupportedVersion = 1;
        if (port != Port || datagram.Length <= ResultOffset)
            return null;
        var result = datagram[ResultOffset];
        // A router that supports only NAT-PMP also responds with UnsupportedVersion (§9).
        if (datagram[VersionOffset] != Version)
            return result == UnsupportedVersion ? new MappingStep.Refused("the router does not support this protocol version") : null;
        if (datagram.Length < MessageLength || datagram[OpcodeOffset] != (MapOpcode | ResponseBit))
            return null;
        var isForThisMapping = datagram.Slice(NonceOffset, NonceLength).SequenceEqual(nonce)
            && datagram[ProtocolOffset] == UdpProtocolNumber
            && BinaryPrimitives.ReadUInt16BigEndian(datagram[InternalPortOffset..]) == _target.InternalEndPoint.Port;
        if (!isForThisMapping)
            return null;
        if (result != Success)
            return new MappingStep.Refused($"result {result}");

        var address = new IPAddress(datagram[ExternalIpOffset..MessageLength]);
        var externalPort = BinaryPrimitives.ReadUInt16BigEndian(datagram[ExternalPortOffset..]);
        var external = new IPEndPoint(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address, externalPort);
        _grantedPort = _lifetimeSeconds == 0 ? null : external.Port;
        return new MappingStep.Granted(external, TimeSpan.FromSeconds(BinaryPrimitives.ReadUInt32BigEndian(datagram[LifetimeOffset..])));
    }
}
