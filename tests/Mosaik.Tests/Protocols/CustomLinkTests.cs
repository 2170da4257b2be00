using System.Buffers;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Protocols;
using Mosaik.Waiting;
using static Mosaik.Tests.Protocols.ProtocolWorld;

namespace Mosaik.Tests.Protocols;

/// <summary>Tests sending, receiving and closing on custom-protocol links.</summary>
public sealed class CustomLinkTests
{
    [Fact]
    public void Messages_of_many_senders_arrive_whole_and_in_the_order_of_the_calls() => Run(async w =>
    {
        await using var listener = w.Listen();
        await using var link = await w.DialAsync();
        var sizes = Enumerable.Range(0, 60).Select(static i => i * 7919 % 200_000).ToArray();
        var sends = sizes.Select(size => link.SendAsync(new string('x', size)).AsTask()).ToArray();
        foreach (var size in sizes)
            Assert.Equal(size, await link.ReceiveAsync());
        await Task.WhenAll(sends);
        Assert.Equal((w.Server.Local.Id, 1), (link.PeerId, listener.LinkCount));
    });

    [Fact]
    public void When_a_handler_returns_its_peer_reads_all_messages_and_then_completes() => Run(async w =>
    {
        await using var listener = w.Server.Protocols.Listen(Lengths, async (link, stop) =>
        {
            for (var i = (await link.ReceiveAsync(stop)).Length; i > 0; i--)
                await link.SendAsync(i, stop);
        });
        await using var link = await w.DialAsync();
        Assert.Same(link.Closed, link.Closed);
        await link.SendAsync("abc");
        await w.DelayAsync(1);
        Assert.Equal([3, 2, 1], await link.ReadAllAsync().ToListAsync());
        Assert.Equal((true, CloseCode.Success), ((await link.Closed).IsRemote, (await link.Closed).Code));
    });

    [Fact]
    public void A_code_and_a_reason_of_the_application_reach_the_peer() => Run(async w =>
    {
        await using var listener = w.Server.Protocols.Listen(
            Lengths, async (link, _) => Assert.True(await link.CloseAsync(new CloseCode(4001), "sold out " + new string('ä', 500))));
        await using var link = await w.DialAsync();
        await link.SendAsync("apples");
        var error = await Assert.ThrowsAsync<LinkException>(async () => await link.ReadAllAsync().ToListAsync());
        Assert.Equal(new CloseCode(4001), error.RemoteCode);
        Assert.Equal("sold out " + new string('ä', 123), (await link.Closed).Reason);
        Assert.Throws<ArgumentOutOfRangeException>(() => link.CloseAsync(CloseCode.Cancelled).IsCompleted);
    });

    [Fact]
    public void Close_returns_false_if_messages_were_not_delivered() => Run(async w =>
    {
        Link<int, string>? served = null;
        await using var listener = w.Server.Protocols.Listen(Lengths, (link, _) => (served = link).Closed);
        await using var link = await w.DialAsync();
        var sends = Enumerable.Range(0, 64).Select(_ => link.SendAsync(new string('x', 1_000_000)).AsTask()).ToArray();
        Assert.False(await link.CloseAsync(CloseCode.Success));
        Assert.Equal(CloseCode.Cancelled, (await served!.Closed).Code);
        await Assert.ThrowsAsync<LinkException>(() => Task.WhenAll(sends));
    });

    [Fact]
    public void A_message_above_the_limit_is_refused_by_the_sender_and_by_the_receiver() => Run(async w =>
    {
        await using var listener = w.Server.Protocols.Listen(Lengths with { MaxMessageBytes = 100 }, AnswerAsync);
        await using var link = await w.DialAsync();
        var error = await Assert.ThrowsAsync<LinkException>(() => AskAsync(link, new string('x', 2_000_000)));
        Assert.Equal((LinkErrorKind.FrameTooLarge, 99), (error.Kind, await AskAsync(link, new string('x', 99))));
        error = await Assert.ThrowsAsync<LinkException>(() => AskAsync(link, new string('x', 100)));
        Assert.Equal(CloseCode.ProtocolViolation, error.RemoteCode);
    });

    [Fact]
    public void Large_messages_of_two_links_do_not_wait_for_a_handler_that_holds_one() => Run(async w =>
    {
        var large = Lengths with { MaxMessageBytes = 8 << 20 };
        await using var listener = w.Server.Protocols.Listen(large, async (link, stop) =>
        {
            await link.SendAsync((await link.ReceiveAsync(stop)).Length, stop);
            await link.Closed;
        });
        await using var first = await w.Client.Protocols.DialAsync(large, w.Server.Local.Id);
        await using var second = await w.Client.Protocols.DialAsync(large, w.Server.Local.Id);
        Assert.Equal(3_000_000, await AskAsync(first, new string('x', 3_000_000)));
        Assert.Equal(2_000_000, await AskAsync(second, new string('x', 2_000_000)));
    });

    [Fact]
    public void Mismatched_types_fail_the_link_with_a_hint() => Run(async w =>
    {
        await using var listener = w.Listen();
        var mistaken = new ProtocolDefinition<string, string>(Lengths.Name) { ResponseCodec = new LinkLayoutTests.CodecWithoutLayout<string>() };
        await using var link = await w.Client.Protocols.DialAsync(mistaken, w.Server.Local.Id);
        await link.SendAsync("abc");
        var error = await Assert.ThrowsAsync<LinkException>(async () => await link.ReadAllAsync().ToListAsync());
        Assert.Equal(LinkErrorKind.Decode, error.Kind);
        Assert.Contains("same message types", error.Message);
    });

    [Fact]
    public void A_handler_exception_is_logged_and_does_not_affect_other_links() => Run(async w =>
    {
        await using var listener = w.Server.Protocols.Listen(
            Lengths, async (link, stop) => await link.SendAsync(12 / (await link.ReceiveAsync(stop)).Length, stop));
        await using var first = await w.DialAsync();
        var error = await Assert.ThrowsAsync<LinkException>(() => AskAsync(first, ""));
        Assert.Contains("the handler has failed", error.Message);
        Assert.Single(w.Log.Lines, static line => line.Id == 1301);
        await using var second = await w.DialAsync();
        Assert.Equal(4, await AskAsync(second, "abc"));
    });

    [Fact]
    public void Concurrent_receives_throw_and_disposal_completes_the_read_loop() => Run(async w =>
    {
        await using var listener = w.Listen();
        var link = await w.DialAsync();
        await AskAsync(link, "first");
        var all = link.ReadAllAsync().ToListAsync();
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await link.ReceiveAsync());
        await link.DisposeAsync();
        Assert.Empty(await all);
        Assert.Equal(LinkErrorKind.AlreadyClosed, (await RefusedAsync(link)).Kind);
        await w.DelayAsync(1);
        Assert.Equal(0, listener.LinkCount);
    });

    [Fact]
    public void A_cancelled_wait_ends_the_link() => Run(async w =>
    {
        await using var listener = w.Listen();
        await using var link = await w.DialAsync();
        await AskAsync(link, "first");
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(1), w.World.Time);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await link.ReceiveAsync(limit.Token));
        Assert.Equal(CloseCode.Cancelled, (await link.Closed).Code);
    });

    [Fact]
    public void The_error_explains_that_the_client_must_send_first() => Run(async w =>
    {
        await using var listener = w.Listen();
        await using var link = await w.DialAsync();
        var error = await Assert.ThrowsAsync<LinkException>(async () => await link.ReceiveAsync());
        Assert.Contains("sends the first message", error.Message);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void Requests_in_progress_complete_when_the_listener_or_node_shuts_down(bool isWholeNode) => Run(async w =>
    {
        var listener = w.Server.Protocols.Listen(Lengths, async (link, stop) =>
        {
            await foreach (var text in link.ReadAllAsync(stop))
            {
                await w.DelayAsync(1);
                await link.SendAsync(text.Length, stop);
            }
        });
        await using var idle = await w.DialAsync();
        await using var silent = await w.DialAsync();
        await using var busy = await w.DialAsync();
        await AskAsync(idle, "first");
        var answer = AskAsync(busy, "slow");
        await w.DelayAsync(0.5);
        await (isWholeNode ? w.Server.DisposeAsync() : listener.DisposeAsync());
        Assert.Equal(4, await answer);
        foreach (var link in new[] { idle, silent, busy })
            Assert.Equal(CloseCode.GracefulShutdown, (await link.Closed).Code);
        Assert.DoesNotContain(w.Log.Lines, static line => line.Id is 1007 or 1301 or 1305);
    });

    [Fact]
    public void A_handler_that_does_not_end_is_cancelled() => Run(async w =>
    {
        var token = CancellationToken.None;
        var listener = w.Server.Protocols.Listen(Lengths, (_, stop) => new Completion(w.Server.Local.Links.Scheduler).WaitAsync(token = stop).AsTask());
        await using var link = await w.DialAsync();
        await link.SendAsync("hello");
        await w.DelayAsync(1);
        await listener.DisposeAsync();
        Assert.True(token.IsCancellationRequested);
        Assert.Equal(CloseCode.GracefulShutdown, (await link.Closed).Code);
        Assert.Single(w.Log.Lines, static line => line.Id == 1305);
    });

    [Fact]
    public void Shutdown_closes_outgoing_links_and_a_crash_is_detected() => Run(async w =>
    {
        await using var listener = w.Listen();
        await using var left = await w.DialAsync();
        await AskAsync(left, "first");
        await w.Client.DisposeAsync();
        Assert.Equal(CloseCode.GracefulShutdown, (await left.Closed).Code);
        Assert.Throws<NetworkClosedException>(() => w.Client.Protocols.Listen(Lengths, AnswerAsync));
        await Assert.ThrowsAsync<NetworkClosedException>(() => w.DialAsync());

        var third = await w.World.StartAsync("protocols");
        await using var link = await third.Protocols.DialAsync(Lengths, w.Server.Local.Address);
        await AskAsync(link, "first");
        w.World.Crash(w.Server);
        Assert.True((await RefusedAsync(link)).IsTransient);
    });

    /// <summary>Uses the ping protocol, which Rust nodes also serve: an empty request frame, and a signed entry in response.</summary>
    [Fact]
    public void Custom_links_use_the_framing_of_built_in_protocols() => Run(async w =>
    {
        var ping = new ProtocolDefinition<byte[], byte[]>("/mosaik/discovery/ping/1.0") { RequestCodec = new Raw(), ResponseCodec = new Raw() };
        await using var link = await w.Client.Protocols.DialAsync(ping, w.Server.Local.Id);
        await link.SendAsync([]);
        Assert.True((await link.ReceiveAsync()).AsSpan().IndexOf(w.Server.Local.Id.AsSpan()) >= 0);
    });

    [Fact]
    public async Task Over_QUIC_a_peer_that_sends_and_closes_at_once_loses_nothing()
    {
        await using var nodes = new LoopbackNodes();
        var (server, client) = (await nodes.StartAsync(), await nodes.StartAsync());
        var patient = Lengths with { DrainTimeout = BusyMachine.Timeout };
        var error = await Assert.ThrowsAsync<LinkException>(async () => await client.Protocols.DialAsync(patient, server.Local.Address));
        Assert.Equal(LinkErrorKind.InvalidAlpn, error.Kind);

        // AcceptIf blocks until the connection has closed. Only a client without layouts can send before it is accepted.
        using var closed = new ManualResetEventSlim();
        var got = new TaskCompletionSource<List<string>>();
        await using var listener = server.Protocols.Listen(
            patient,
            async (link, stop) => got.SetResult(await link.ReadAllAsync(stop).ToListAsync(stop)),
            new ListenerOptions { AcceptIf = _ => closed.Wait(BusyMachine.Timeout) });
        await using var link = await client.Protocols.DialAsync(
            patient with { RequestCodec = new LinkLayoutTests.CodecWithoutLayout<string>(), ResponseCodec = new LinkLayoutTests.CodecWithoutLayout<int>() },
            server.Local.Address);
        await link.SendAsync("one");
        await link.SendAsync("two");
        Assert.True(await link.CloseAsync(CloseCode.Success));
        await client.Discovery.PingAsync(server.Local.Address);
        closed.Set();
        Assert.Equal(["one", "two"], await got.Task.WaitAsync(BusyMachine.Timeout));
    }

    private sealed class Raw : IDatumCodec<byte[]>
    {
        public void Encode(byte[] datum, IBufferWriter<byte> writer) => writer.Write(datum);

        public bool TryDecode(ReadOnlySpan<byte> payload, out byte[] datum)
        {
            datum = payload.ToArray();
            return true;
        }
    }
}
