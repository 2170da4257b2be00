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

    private MappingTarget _target = null!; // set by BeginMapping
    private IPAddress? _externalAddress;
    private int? _grantedPort;
    private uint _lifetimeSeconds;

    public override string Name => "NAT-PMP";

    public override RouterRequest CurrentRequest =>
        new RouterRequest.Datagram(_externalAddress is null ? [Version, ExternalAddressOpcode] : CreateMapRequest(), new IPEndPoint(_target.Router, Pcp.Port));

    public override void BeginMapping(MappingTarget target, uint lifetimeSeconds) => (_target, _lifetimeSeconds, _externalAddress) = (target, lifetimeSeconds, null);

    public override void BeginRelease() => (_lifetimeSeconds, _externalAddress) = (0, _target.ObservedAddress);

    public override MappingStep? HandleResponse(int port, ReadOnlySpan<byte> datagram)
    {
        if (port != Pcp.Port || datagram is not [Version, var opcode, _, _, ..] || opcode != ((_externalAddress is null ? ExternalAddressOpcode : MapUdpOpcode) | ResponseBit))
            return null;
        if (BinaryPrimitives.ReadUInt16BigEndian(datagram[2..]) is not 0 and var result)
            return new MappingStep.Refused($"result {result}");
        if (datagram.Length < (_externalAddress is null ? 12 : 16))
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
        var request = new byte[12];
        request[1] = MapUdpOpcode;
        BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(4), (ushort)_target.InternalEndPoint.Port);
        BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(6), (ushort)(_lifetimeSeconds == 0 ? 0 : _grantedPort ?? _target.InternalEndPoint.Port));
        BinaryPrimitives.WriteUInt32BigEndian(request.AsSpan(8), _lifetimeSeconds);
        return request;
    }
}
