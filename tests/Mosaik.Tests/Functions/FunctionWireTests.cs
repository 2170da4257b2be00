using System.Net;
using Mosaik.Functions;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;
using static Mosaik.Tests.Functions.FunctionWorld;

namespace Mosaik.Tests.Functions;

/// <summary>Tests the frames of a shared connection, and the connection on real threads and sockets.</summary>
public sealed class FunctionWireTests
{
    [Fact]
    public void Frames_match_the_specification_and_extensions_are_ignored() => Run(async w =>
    {
        w.Serve(w.A, function: Sleep with { Format = new BareJson() });
        await using var link = await OpenAsync(w, w.Client);
        await link.SendRawAsync(Convert.FromHexString("1f0000aabb"));
        await link.SendRawAsync(Convert.FromHexString($"01012c{Sleep.Id}046a736f6e026400000007ff"));
        Assert.Equal("2001108008046a736f6e008080800200000000", Convert.ToHexStringLower((await link.ReceiveAsync()).Span));
        await link.SendRawAsync(Convert.FromHexString($"01032a{Sleep.Id}046a736f6e0064000000")); // release 0.3 sends no binary hash
        Assert.StartsWith("2003", Convert.ToHexStringLower((await link.ReceiveAsync()).Span), StringComparison.Ordinal);
        await link.SendRawAsync(Convert.FromHexString("03020501640000ff30"));
        Assert.Equal("22020100226122", Convert.ToHexStringLower((await link.ReceiveAsync()).Span));
    });

    [Theory, InlineData("03", false), InlineData("030200", false), InlineData("010101ff", false), InlineData("000001ff", false), InlineData("070000", true)]
    public void A_malformed_frame_or_the_entry_of_another_node_closes_only_its_connection(string frame, bool isForeign) => Run(async w =>
    {
        w.Serve(w.A);
        await using var link = await OpenAsync(w, isForeign ? w.B : w.Client);
        await link.SendRawAsync(Convert.FromHexString(frame));
        Assert.Equal(CloseCode.ProtocolViolation, (await link.Connection.WaitClosedAsync()).RemoteCode);
        Assert.Equal("a", await w.Client.Functions.Caller(Sleep).CallAsync(0));
    });

    [Fact]
    public async Task Small_and_large_calls_pass_a_handler_that_blocks_its_thread()
    {
        var options = new NetworkOptions { BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] };
        await using var server = await ProtocolNode.StartAsync("functions", options);
        await using var client = await ProtocolNode.StartAsync("functions", options);
        using var release = new ManualResetEventSlim();
        var echo = new FunctionDefinition<byte[], byte[]>("echo");
        server.Functions.Serve(echo, (bytes, call) =>
        {
            if (bytes.Length == 0)
                release.Wait(call.CancellationToken);
            return bytes;
        });
        await client.SyncWithAsync(server.Local.Address);
        var caller = client.Functions.Caller(echo, new() { Timeout = TimeSpan.FromMinutes(5) });
        var blocked = caller.CallAsync([]);
        await Task.WhenAll(Enumerable.Range(1, 300).Select(async i =>
        {
            var bytes = Enumerable.Repeat((byte)i, i == 1 ? 3_000_000 : i * 100).ToArray();
            Assert.True((await caller.CallAsync(bytes)).AsSpan().SequenceEqual(bytes));
        }));
        release.Set();
        Assert.Empty(await blocked);
    }

    private static async Task<Link> OpenAsync(FunctionWorld w, Network introduced)
    {
        var link = await w.Client.Local.OpenLinkAsync(WireProtocol.SharedFunctions, w.A.Local.Address, default, default);
        link.Receiver.MaxPayload = 4096;
        var header = PostcardSerializer.Default.Encode(introduced.Discovery.Me.Entry.Bytes.ToArray());
        await link.SendRawAsync((byte[])[0, 0, .. PostcardSerializer.Default.Encode(header)]);
        return link;
    }

    /// <summary>JSON without layouts, which keeps the frames short.</summary>
    private sealed class BareJson() : DatumFormat("json")
    {
        public override IDatumCodec<T> GetCodec<T>() => Json().GetCodec<T>();
    }
}
