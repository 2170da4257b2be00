using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Protocols;
using static Mosaik.Tests.Codecs.ChangedTypes;
using static Mosaik.Tests.Protocols.ProtocolWorld;

namespace Mosaik.Tests.Protocols;

/// <summary>The ends of a link compare the layouts of their message types before the first message.</summary>
public sealed class LinkLayoutTests
{
    private const string Name = "/test/customers/1";

    // The first 16 bytes of the name's SHA-256.
    private const string CheckedName = "/mosaik/layouts/1/43eded765f883d4e4f5d7a4735d5eb6d";

    private static readonly ProtocolDefinition<First, First> Echo = new(Name) { MaxMessageBytes = 32 };

    [Fact]
    public void A_request_that_would_be_misread_is_refused_at_both_ends() => Run(async w =>
    {
        var isServed = false;
        await using var listener = w.Server.Protocols.Listen(Echo, (_, _) => Task.FromResult(isServed = true));

        var error = await RefusedAsync<Reordered, First>(w);

        Assert.Contains("As seen by the peer: First.Credit is member 3 in this release and member 4 in the other", error.Message);
        Assert.Contains("Restore the order", error.Message);
        Assert.Equal((LinkPhase.Open, LinkErrorKind.Decode, false), (error.Phase, error.Kind, error.IsTransient));
        await w.DelayAsync(60);
        Assert.Contains("First.Credit is member 3", Assert.Single(w.Log.Lines, static line => line.Id == 1307).Text);
        Assert.False(isServed);
        await using var next = await w.Client.Protocols.DialAsync(Echo, w.Server.Local.Id);
    });

    [Fact]
    public void A_response_that_would_be_misread_is_refused_before_the_request_is_sent() => Run(async w =>
    {
        await using var listener = w.Server.Protocols.Listen(Echo, EchoAsync);

        Assert.Contains("which has Credit before it", (await RefusedAsync<First, MiddleRemoved>(w)).Message);
        Assert.Contains("in this release and", (await RefusedAsync<First, string>(w)).Message);
    });

    [Fact]
    public void Compatible_types_work_although_their_layouts_exceed_the_message_limit() => Run(async w =>
    {
        await using var listener = w.Server.Protocols.Listen(Echo, EchoAsync);
        await using var link = await w.Client.Protocols.DialAsync(new ProtocolDefinition<NullableAppended, DefaultedAppended>(Name), w.Server.Local.Id);

        await link.SendAsync(new("Ann", Tier.Gold, 500, 7, "a@example.org"));
        Assert.Equal(new("Ann", Tier.Gold, 500, 7, Level: 3), await link.ReceiveAsync());

        await link.SendAsync(new(new string('x', 40), Tier.Gold, 500, 7));
        Assert.Equal(CloseCode.ProtocolViolation, (await Assert.ThrowsAsync<LinkException>(async () => await link.ReceiveAsync())).RemoteCode);
    });

    [Fact]
    public void A_client_without_layouts_sends_plain_frames_under_the_name_of_the_protocol() => Run(async w =>
    {
        await using var listener = w.Server.Protocols.Listen(Echo, EchoAsync);
        await using var link = await w.Client.Local.OpenLinkAsync(WireProtocol.CreateCustom(Name, 32), w.Server.Local.Address, default, default);
        byte[] ann = [3, .. "Ann"u8, 1, 0xE8, 7, 14];

        await link.SendRawAsync(ann);

        Assert.Equal(ann, (await link.ReceiveAsync()).ToArray());
    });

    [Fact]
    public void A_server_without_layouts_is_trusted() => Run(async w =>
    {
        await using var listener = w.Server.Protocols.Listen(
            Echo with { RequestCodec = new CodecWithoutLayout<First>(), ResponseCodec = new CodecWithoutLayout<First>() }, EchoAsync);
        await Assert.ThrowsAsync<LinkException>(async () => await OpenCheckedAsync(w));
        await using var link = await w.Client.Protocols.DialAsync(Echo, w.Server.Local.Id);

        await link.SendAsync(Ann);

        Assert.Equal(Ann, await link.ReceiveAsync());
    });

    [Fact]
    public void The_handler_starts_with_the_first_message_and_not_with_the_layouts() => Run(async w =>
    {
        await using var listener = w.Server.Protocols.Listen(Echo, EchoAsync);
        await using var link = await w.Client.Protocols.DialAsync(Echo, w.Server.Local.Id);
        await w.DelayAsync(5);
        Assert.Equal(0, listener.LinkCount);

        Assert.Contains("it has sent nothing", (await link.Closed).Reason);
    });

    [Theory]
    [InlineData("", false)]
    [InlineData("05FF", false)]
    [InlineData("0000", true)]
    [InlineData("02FFFF01070909", true)]
    public void A_malformed_frame_closes_the_link_and_an_unreadable_layout_counts_as_absent(string frame, bool isAccepted) => Run(async w =>
    {
        await using var listener = w.Server.Protocols.Listen(Echo, EchoAsync);
        await using var link = await OpenCheckedAsync(w);

        await link.SendRawAsync(Convert.FromHexString(frame));
        await w.DelayAsync(5);

        Assert.Equal(isAccepted ? null : CloseCode.ProtocolViolation, link.Connection.CloseInfo?.RemoteCode);
    });

    [Fact]
    public void A_listener_that_has_stopped_serves_neither_name() => Run(async w =>
    {
        await w.Server.Protocols.Listen(Echo, EchoAsync).DisposeAsync();

        Assert.Equal(LinkErrorKind.InvalidAlpn, (await RefusedAsync<First, First>(w)).Kind);
    });

    [Fact]
    public async Task Layouts_are_exchanged_over_QUIC()
    {
        await using var nodes = new LoopbackNodes();
        var (server, client) = (await nodes.StartAsync(), await nodes.StartAsync());
        await using var listener = server.Protocols.Listen(Echo, EchoAsync);

        var error = await Assert.ThrowsAsync<LinkException>(
            async () => await client.Protocols.DialAsync(new ProtocolDefinition<First, Reordered>(Name), server.Local.Address));
        Assert.Contains("Reordered.Points is member 3", error.Message);

        await using var link = await client.Protocols.DialAsync(Echo, server.Local.Address);
        await link.SendAsync(Ann);
        Assert.Equal(Ann, await link.ReceiveAsync());
    }

    private static async Task EchoAsync(Link<First, First> link, CancellationToken stop)
    {
        await foreach (var customer in link.ReadAllAsync(stop))
            await link.SendAsync(customer, stop);
    }

    private static Task<LinkException> RefusedAsync<TRequest, TResponse>(ProtocolWorld w) => Assert.ThrowsAsync<LinkException>(
        async () => await w.Client.Protocols.DialAsync(new ProtocolDefinition<TRequest, TResponse>(Name), w.Server.Local.Id));

    private static ValueTask<Mosaik.Networking.Driver.Link> OpenCheckedAsync(ProtocolWorld w) =>
        w.Client.Local.OpenLinkAsync(WireProtocol.CreateCustom(CheckedName, 4096), w.Server.Local.Address, default, default);

    /// <summary>A Postcard codec without a layout, like those of Rust nodes.</summary>
    internal sealed class CodecWithoutLayout<T> : IDatumCodec<T>
    {
        private readonly IDatumCodec<T> _postcard = DatumCodec.CreateDefault<T>();

        public void Encode(T datum, IBufferWriter<byte> writer) => _postcard.Encode(datum, writer);

        public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T datum) => _postcard.TryDecode(payload, out datum);
    }
}
