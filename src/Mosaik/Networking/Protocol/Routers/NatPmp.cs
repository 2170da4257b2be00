using System.Buffers.Binary;
using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>The NAT Port Mapping Protocol (RFC 6886 §3). It requests the router's external address, and then a port mapping.</summary>
internal sealed class NatPmp : MappingProtocol
{
    private const byte Version = 0, AskAddress = 0, MapUdp = 1, ResponseBit = 0x80;

    private MappingPlace _place = null!; // set by BeginMapping
    private IPAddress? _outside;
    private int? _grantedPort;
    private uint _seconds;

    public override string Name => "NAT-PMP";

    public override RouterQuestion Question =>
        new RouterQuestion.Datagram(_outside is null ? [Version, AskAddress] : MapRequest(), new IPEndPoint(_place.Router, Pcp.Port));

    public override void BeginAsking(MappingPlace place, uint seconds) => (_place, _seconds, _outside) = (place, seconds, null);

    public override void BeginGivingBack() => (_seconds, _outside) = (0, _place.SeenAt);

    public override MappingStep? Read(int port, ReadOnlySpan<byte> datagram)
    {
        if (port != Pcp.Port || datagram is not [Version, var opcode, _, _, ..] || opcode != ((_outside is null ? AskAddress : MapUdp) | ResponseBit))
            return null;
        if (BinaryPrimitives.ReadUInt16BigEndian(datagram[2..]) is not 0 and var result)
            return new MappingStep.Refused($"result {result}");
        if (datagram.Length < (_outside is null ? 12 : 16))
            return null;
        if (_outside is null)
        {
            _outside = new IPAddress(datagram[8..12]);
            return new MappingStep.Next();
        }

        if (BinaryPrimitives.ReadUInt16BigEndian(datagram[8..]) != _place.Inside.Port)
            return null;
        var outside = new IPEndPoint(_outside, BinaryPrimitives.ReadUInt16BigEndian(datagram[10..]));
        _grantedPort = _seconds == 0 ? null : outside.Port;
        return new MappingStep.Granted(outside, TimeSpan.FromSeconds(BinaryPrimitives.ReadUInt32BigEndian(datagram[12..])));
    }

    private byte[] MapRequest()
    {
        var request = new byte[12];
        request[1] = MapUdp;
        BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(4), (ushort)_place.Inside.Port);
        BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(6), (ushort)(_seconds == 0 ? 0 : _grantedPort ?? _place.Inside.Port));
        BinaryPrimitives.WriteUInt32BigEndian(request.AsSpan(8), _seconds);
        return request;
    }
}
