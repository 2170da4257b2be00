using System.Buffers.Binary;
using System.Net;
using System.Text;
using System.Xml.Linq;
using Mosaik.Networking.Protocol.Routers;
using Mosaik.Testing;

namespace Mosaik.Tests.Networking.Routers;

/// <summary>
/// A fake router that supports one port-mapping protocol, or none, together with the <see cref="PortMappingCore"/> under test.
/// </summary>
internal sealed class MappingRouter(string? protocol)
{
    public static MappingTarget Target { get; } = new(IPAddress.Parse("192.168.1.1"), IPEndPoint.Parse("192.168.1.2:4433"), IPAddress.Parse("203.0.113.7"));

    public PortMappingCore Core { get; } = new(Target, new SimulationRandom(1));

    public string? Protocol { get; set; } = protocol;

    public IPAddress Address { get; set; } = Target.ObservedAddress;

    /// <summary>The longest lease that the router grants, in seconds.</summary>
    public uint Lifetime { get; set; } = 7200;

    /// <summary>A port that is already mapped to another host.</summary>
    public int OccupiedPort { get; set; }

    /// <summary>The ports that it forwards.</summary>
    public HashSet<int> Ports { get; } = [];

    public List<RouterRequest> Requests { get; } = [];

    /// <summary>Transforms each response before delivery.</summary>
    public Func<byte[], byte[]> TransformResponse { get; set; } = static bytes => bytes;

    public TimeSpan Now { get; private set; }

    /// <summary>Answers requests until the core has no more.</summary>
    public void Exchange()
    {
        for (var count = 0; Core.GetRequest(Now) is { } question; count++)
        {
            Assert.True(count < 30, "it asks without end");
            Requests.Add(question);
            if (question is RouterRequest.Http web && Answer(web) is var (status, body))
            {
                Core.OnHttpResponse(Now, status, Encoding.UTF8.GetString(TransformResponse(Encoding.UTF8.GetBytes(body))));
            }
            else if (question is not RouterRequest.Datagram datagram || Answer(datagram) is not { } answer || !Core.OnDatagram(Now, datagram.Destinations[0], TransformResponse(answer)))
            {
                Now += Core.RequestTimeout;
                Core.OnNoResponse(Now);
            }
        }
    }

    /// <summary>Advances to the next attempt, runs it, and returns the delay before it.</summary>
    public TimeSpan Next()
    {
        var pause = Core.NextAttemptAt - Now;
        Assert.Null(Core.GetRequest(Core.NextAttemptAt - TimeSpan.FromTicks(1)));
        Now += pause;
        Exchange();
        return pause;
    }

    private byte[]? Answer(RouterRequest.Datagram question)
    {
        switch (Protocol, question.Destinations[0].Port, question.Bytes)
        {
            case ("PCP", 5351, [2, 1, ..] request):
                byte[] answer = [2, 0x81, 0, 0, .. new byte[20], .. request[24..44], .. Address.MapToIPv6().GetAddressBytes()];
                Grant(request.AsSpan(42), request.AsSpan(4), answer.AsSpan(42), answer.AsSpan(4));
                return answer;
            case ("NAT-PMP", 5351, [not 0, var opcode, ..]):
                return [0, (byte)(opcode | 0x80), 0, 1, 0, 0, 0, 9];
            case ("NAT-PMP", 5351, [0, 0]):
                return [0, 0x80, 0, 0, 0, 0, 0, 9, .. Address.GetAddressBytes()];
            case ("NAT-PMP", 5351, [0, 1, ..] request):
                answer = [0, 0x81, 0, 0, 0, 0, 0, 9, .. request[4..]];
                Grant(request.AsSpan(6), request.AsSpan(8), answer.AsSpan(10), answer.AsSpan(12));
                return answer;
            case ("UPnP", 1900, _):
                return [.. "HTTP/1.1 200 OK\r\nST: urn:schemas-upnp-org:device:InternetGatewayDevice:1\r\nLocation: http://192.168.1.1:5000/root.xml\r\n\r\n"u8];
            default:
                return null;
        }
    }

    private void Grant(ReadOnlySpan<byte> requestedPort, ReadOnlySpan<byte> requestedTime, Span<byte> grantedPort, Span<byte> grantedTime)
    {
        var (port, seconds) = (BinaryPrimitives.ReadUInt16BigEndian(requestedPort), Math.Min(Lifetime, BinaryPrimitives.ReadUInt32BigEndian(requestedTime)));
        port = (ushort)(port == OccupiedPort ? port + 1 : port);
        if (seconds == 0)
            Ports.Clear();
        else
            Ports.Add(port);
        BinaryPrimitives.WriteUInt16BigEndian(grantedPort, port);
        BinaryPrimitives.WriteUInt32BigEndian(grantedTime, seconds);
    }

    private (int Status, string Body)? Answer(RouterRequest.Http question)
    {
        Assert.Equal(("http", "192.168.1.1"), (question.Url.Scheme, question.Url.Host));
        if (Protocol != "UPnP")
            return null;
        if (question.SoapAction is null)
        {
            return (200, """
                <root xmlns="urn:schemas-upnp-org:device-1-0"><serviceList>
                <service><serviceType>urn:schemas-upnp-org:service:Layer3Forwarding:1</serviceType><controlURL>/l3</controlURL></service>
                <service><serviceType>urn:schemas-upnp-org:service:WANPPPConnection:1</serviceType><controlURL>/ppp</controlURL></service>
                <service> <controlURL> ip?a=1&amp;b=2 </controlURL> <serviceType>urn:schemas-upnp-org:service:WANIPConnection:1</serviceType></service>
                </serviceList></root>
                """);
        }

        if (question.Url.PathAndQuery != "/ip?a=1&b=2")
            return (200, "<NewExternalIPAddress>0.0.0.0</NewExternalIPAddress>");
        var call = XDocument.Parse(question.Body).Root!.Elements().Elements().Single(); // a parsed document has a root
        Assert.Equal($"\"{call.Name.NamespaceName}#{call.Name.LocalName}\"", question.SoapAction);
        var port = (int?)call.Element("NewExternalPort") ?? -1;
        switch (call.Name.LocalName)
        {
            case "GetExternalIPAddress":
                return (200, $"<s:Body><NewExternalIPAddress xmlns:dt=\"x\" dt:dt=\"string\">{Address}</NewExternalIPAddress></s:Body>");
            case "AddPortMapping" when port == OccupiedPort || Lifetime == 0:
                return (500, $"<u:errorCode>{(Lifetime == 0 ? 725 : 718)}</u:errorCode>");
            case "AddPortMapping":
                Assert.Equal(("192.168.1.2", 4433, 600), ((string?)call.Element("NewInternalClient"), (int?)call.Element("NewInternalPort"), (int?)call.Element("NewLeaseDuration")));
                Ports.Add(port);
                return (200, "");
            default:
                Ports.Remove(port);
                return (200, "");
        }
    }
}
