namespace Mosaik.Quic.Tests.Connection;

/// <summary>Regression test for a bug that the "quic" simulation found: a server never probed again.</summary>
public sealed class ProbeAfterValidationTests
{
    [Fact]
    public void A_server_limited_by_amplification_probes_again_once_the_address_is_validated()
    {
        var world = new World();
        var client = world.Add("10.0.0.1:1000");
        var server = world.Add("10.0.0.2:2000");
        var fromClient = client.Address;
        var start = world.Now;
        var firstSent = false;
        var silent = false;
        world.Filter = datagram =>
        {
            if (!datagram.From.Equals(fromClient))
                return !silent;
            // The first Initial arrives. Later packets are lost until the server reaches the anti-amplification limit. Then a Handshake
            // packet validates the address, although it is too small to lift the limit by its size.
            var arrives = !firstSent || (world.Now - start > TimeSpan.FromSeconds(3) && datagram.Bytes.Length < 400);
            firstSent = true;
            return arrives || silent;
        };
        var data = Scenarios.Bytes(5000);
        server.OnEvent = (peer, e) =>
        {
            if (e.Kind != Mosaik.Quic.Connection.ConnectionEventKind.Connected)
                return;
            silent = true;   // the server's first stream data is lost
            var id = peer.Open();
            peer.Write(id, data, finish: true);
        };
        var dialled = client.Connect(server);
        world.RunUntil(() => silent, 9, "the server is connected");
        world.RunFor(0.1);
        Assert.Empty(dialled.Received);
        silent = false;
        world.Filter = null;
        // The deadline is well before the client's keep-alive would elicit a response.
        world.RunUntil(() => dialled.Ended.Count == 1, 3, "the server's data");
        Scenarios.AssertSameBytes(data, dialled.Received.Values.Single());
    }
}
