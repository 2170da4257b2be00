using System.Buffers.Binary;
using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>
/// The NAT Port Mapping Protocol (RFC 6886 §3). It requests the router's external address, and then a port mapping. A mapping request with
/// a lifetime of 0 deletes the mapping. <see cref="BeginRelease"/> presets the external address to skip the first request.
/// </summary>
internal sealed class NatPmp : MappingProtocol
{
    private const byte Version = 0, ExternalAddressOpcode = 0, MapUdpOpcode = 1, ResponseBit = 0x80;
    private const int AddressResponseBytes = 12, MapRequestBytes = 12, MapResponseBytes = 16;

    private MappingTarget _target = null!; // set by BeginMapping
    private IPAddress? _externalAddress;
    private int? _grantedPort;
    private uint _lifetimeSeconds;

    public override string Name => "NAT-PMP";

    public override RouterRequest CurrentRequest => new RouterRequest.Datagram(
        _externalAddress is null ? [Version, ExternalAddressOpcode] : CreateMapRequest(), new IPEndPoint(_target.Router, Pcp.Port));

    public override void BeginMapping(MappingTarget target, uint lifetimeSeconds)
    {
        _target = target;
        _lifetimeSeconds = lifetimeSeconds;
        _externalAddress = null;
    }

    public override void BeginRelease() => (_lifetimeSeconds, _externalAddress) = (0, _target.ObservedAddress);

    // A response has: version (1 byte), opcode (1), result (2), epoch (4), and then either the external address (4) or the mapping's internal
    // port (2), external port (2) and lifetime (4). Returns null for a datagram that does not answer the current request.
    public override MappingStep? HandleResponse(int port, ReadOnlySpan<byte> datagram)
    {
        var requestOpcode = _externalAddress is null ? ExternalAddressOpcode : MapUdpOpcode;
        if (port != Pcp.Port || datagram is not [Version, var opcode, _, _, ..] || opcode != (requestOpcode | ResponseBit))
            return null;
        var result = BinaryPrimitives.ReadUInt16BigEndian(datagram[2..]);
        if (result != 0)
            return new MappingStep.Refused($"result {result}");
        if (datagram.Length < (_externalAddress is null ? AddressResponseBytes : MapResponseBytes))
            return null;
        if (_externalAddress is null)
        {
            _externalAddress = new IPAddress(datagram[8..12]);
            return new MappingStep.SendNextRequest();
        }

        if (BinaryPrimitives.ReadUInt16BigEndian(datagram[8..]) != _target.InternalEndPoint.Port)
            return null;
        var external = new IPEndPoint(_externalAddress, BinaryPrimitives.ReadUInt16BigEndian(datagram[10..]));
        _grantedPort = _lifetimeSeconds == 0 ? null : external.Port;
        return new MappingStep.Granted(external, TimeSpan.FromSeconds(BinaryPrimitives.ReadUInt32BigEndian(datagram[12..])));
    }

    private byte[] CreateMapRequest()
    {
        var suggestedExternalPort = _lifetimeSeconds == 0 ? 0 : _grantedPort ?? _target.InternalEndPoint.Port;
        var request = new byte[MapRequestBytes];
        request[1] = MapUdpOpcode;
        BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(4), (ushort)_target.InternalEndPoint.Port);
        BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(6), (ushort)suggestedExternalPort);
        BinaryPrimitives.WriteUInt32BigEndian(request.AsSpan(8), _lifetimeSeconds);
        return request;
    }
}
