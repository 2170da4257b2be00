using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Tls;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Tests.Connection;

/// <summary>docs/protocol/quic.md#address-discovery</summary>
public sealed class AddressDiscoveryTests
{
    [Theory, InlineData("P-256"), InlineData("P-384"), InlineData("RSA")]
    public void The_observed_address_is_reported_initially_and_on_change(string kind)
    {
        using var certificate = NewCertificate(kind);
        // The certificate chain exceeds the anti-amplification limit for an unvalidated address.
        var (world, client, server, asking) = StartDiscovery(CertifiedKey.FromCertificate(certificate, Enumerable.Repeat(certificate, 12)));
        world.RunUntil(() => asking.Core.ObservedAddress is not null);
        Assert.Equal(client.Address, asking.Core.ObservedAddress);
        Assert.Equal(Enumerable.Repeat(certificate.RawData, 13), asking.Core.PeerCertificates);
        Assert.True(asking.Core.PeerPublicKey.IsEmpty && server.Peers[0].Core.PeerPublicKey.IsEmpty);
        world.RunFor(1);
        client.Address = IPEndPoint.Parse("10.0.0.1:1001");
        world.RunUntil(() => client.Address.Equals(asking.Core.ObservedAddress), seconds: 10);
    }

    [Fact]
    public void A_lost_report_is_retransmitted()
    {
        using var certificate = NewCertificate("P-256");
        var (world, client, server, asking) = StartDiscovery(CertifiedKey.FromCertificate(certificate, []));
        var lost = 0;
        world.Filter = datagram => !datagram.From.Equals(server.Address) || !server.Core.Connections.Any(static c => c.IsOpen) || ++lost > 2;
        world.RunUntil(() => lost > 2);
        Assert.Null(asking.Core.ObservedAddress);
        world.RunUntil(() => client.Address.Equals(asking.Core.ObservedAddress), seconds: 5);
    }

    [Fact]
    public void A_server_that_shows_the_certificate_of_another_key_is_refused()
    {
        using var own = NewCertificate("P-256");
        using var other = NewCertificate("P-256");
        var key = CertifiedKey.FromCertificate(own, [])!;
        var shown = key.Chain[0];
        other.PublicKey.EncodedKeyValue.RawData.CopyTo(shown.AsSpan(shown.AsSpan().IndexOf(own.PublicKey.EncodedKeyValue.RawData)));
        var (world, _, _, asking) = StartDiscovery(key);
        world.RunUntil(() => asking.Closed);
        Assert.Equal((false, (ulong)QuicError.CryptoError + (ulong)TlsAlert.DecryptError), (asking.CloseInfo!.IsRemote, asking.CloseInfo.Code));
        Assert.False(asking.Connected);
    }

    [Fact]
    public void Mutated_certificates_neither_throw_nor_verify_a_wrong_message()
    {
        using var certificate = NewCertificate("P-256");
        var key = CertifiedKey.FromCertificate(certificate, [])!;
        var signature = key.Sign("text"u8);
        Assert.True(CertifiedKey.Verify(certificate.RawData, key.Scheme, "text"u8, signature));
        for (var at = 0; at < certificate.RawData.Length; at++)
        {
            byte[] changed = [.. certificate.RawData];
            changed[at] ^= 1;
            Assert.False(CertifiedKey.Verify(changed, key.Scheme, "other"u8, signature));
        }
    }

    [Fact]
    public void Nodes_reject_anonymous_clients_and_certificates()
    {
        var (world, _, node, asking) = StartDiscovery(key: null);
        world.RunUntil(() => asking.Closed);
        Assert.DoesNotContain(node.Peers, static peer => peer.Connected);

        using var certificate = NewCertificate("P-256");
        (world, var client, var relay, _) = StartDiscovery(CertifiedKey.FromCertificate(certificate, []));
        var dialling = client.Connect(relay);
        world.RunUntil(() => dialling.Closed);
        Assert.False(dialling.Connected);
    }

    [Fact]
    public void An_unsolicited_report_closes_the_connection()
    {
        var (world, clientNode, serverNode, client, server) = Scenarios.Connected();
        var frames = Forge.Frames((ref writer) => writer.TryWriteAddress(ExtensionFrames.ObservedAddress, 0, clientNode.Address));
        world.Send(new Datagram(serverNode.Address, clientNode.Address, Forge.Packet(server, frames)));
        world.RunUntil(() => client.Closed);
        Assert.Equal((false, (ulong)QuicError.FrameEncodingError), (client.CloseInfo!.IsRemote, client.CloseInfo.Code));
    }

    private static (World World, Node Client, Node Server, Peer Asking) StartDiscovery(CertifiedKey? key)
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:7842", configureConnections: settings => key is null ? settings : settings with { CertificateProvider = () => key });
        var core = client.Core.Connect(world.Now, new PathAddress(server.Address), default, "relay.test", [Node.Alpn])!;
        var asking = new Peer(world, core);
        core.Listener = asking;
        return (world, client, server, asking);
    }

    private static X509Certificate2 NewCertificate(string kind)
    {
        using var curve = ECDsa.Create(kind == "P-384" ? ECCurve.NamedCurves.nistP384 : ECCurve.NamedCurves.nistP256);
        using var rsa = RSA.Create(2048);   // generates its key lazily
        var request = kind == "RSA"
            ? new CertificateRequest("CN=relay.test", rsa, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
            : new CertificateRequest("CN=relay.test", curve, HashAlgorithmName.SHA256);
        return request.CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(100));
    }
}
