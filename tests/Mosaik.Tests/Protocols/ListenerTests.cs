using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Protocols;
using Mosaik.Tests.Streams.Conformance;
using static Mosaik.Tests.Protocols.ProtocolWorld;

namespace Mosaik.Tests.Protocols;

/// <summary>Tests protocol registration, link limits and authorization.</summary>
public sealed class ListenerTests
{
    private readonly TestJwt _jwt = new(TestJwt.DefaultKey, TestJwt.DefaultIssuer);

    [Fact]
    public void A_name_is_served_once_and_only_while_its_listener_lives() => Run(async w =>
    {
        for (var round = 0; round < 2; round++)
        {
            Assert.Contains("does not serve /test/lengths/1", (await Assert.ThrowsAsync<LinkException>(() => w.DialAsync())).Message);
            await using var listener = w.Listen();
            Assert.Contains("already", Assert.Throws<MosaikConfigurationException>(() => w.Listen()).Message);
            await using var link = await w.DialAsync();
            Assert.Equal(2, await AskAsync(link, "ab"));
        }
    });

    [Fact]
    public void Invalid_definitions_and_options_are_rejected() => Run(async w =>
    {
        foreach (var name in new[] { "", "/mosaik/streams/1.0", "/mosaik/mine", "a\nb", new string('ä', 128) })
            Assert.Equal("Name", Assert.Throws<MosaikConfigurationException>(() => w.Server.Protocols.Listen(Lengths with { Name = name }, AnswerAsync)).Property);
        Assert.Equal("MaxLinks", Assert.Throws<MosaikConfigurationException>(() => w.Listen(new() { MaxLinks = 0 })).Property);
        Assert.Throws<NotSupportedException>(() => w.Server.Protocols.Listen(new ProtocolDefinition<Action, int>("/a"), (_, _) => Task.CompletedTask));
        await Assert.ThrowsAsync<ArgumentException>(async () => await w.Server.Protocols.DialAsync(Lengths, w.Server.Local.Id));
    });

    [Fact]
    public void Links_above_the_limits_are_rejected_until_a_slot_is_free() => Run(async w =>
    {
        await using var listener = w.Listen(new() { MaxLinksPerPeer = 1, MaxLinks = 2 });
        var first = await w.DialAsync();
        await AskAsync(first, "in");
        Assert.Equal(CloseCode.NoCapacity, (await RefusedAsync(await w.DialAsync())).RemoteCode);
        var (third, fourth) = (await w.World.StartAsync("protocols"), await w.World.StartAsync("protocols"));
        await AskAsync(await third.Protocols.DialAsync(Lengths, w.Server.Local.Address), "in");
        Assert.Equal(CloseCode.NoCapacity, (await RefusedAsync(await fourth.Protocols.DialAsync(Lengths, w.Server.Local.Address))).RemoteCode);
        await first.DisposeAsync();
        Assert.Equal(2, await AskAsync(await fourth.Protocols.DialAsync(Lengths, w.Server.Local.Address), "in"));
    });

    [Fact]
    public void A_tag_grants_access_until_it_is_removed() => Run(async w =>
    {
        await using var listener = w.Listen(new() { AcceptIf = static peer => peer.Tags.Contains("friend") });
        Assert.Equal(CloseCode.NotAllowed, (await RefusedAsync(await w.DialAsync())).RemoteCode);
        w.Client.Discovery.AddTags("friend");
        await using var link = await w.DialAsync();
        Assert.Equal(2, await AskAsync(link, "in"));
        w.Client.Discovery.RemoveTags("friend");
        Assert.Equal(CloseCode.NotAllowed, (await link.Closed).Code);
    });

    [Fact]
    public void A_renewed_ticket_keeps_the_link_open_until_it_expires() => Run(async w =>
    {
        await using var listener = w.Listen(new() { Tickets = [_jwt] });
        Assert.Contains("there is no ticket for TestJwt", (await RefusedAsync(await w.DialAsync())).Message);
        var start = w.World.Time.GetUtcNow();
        w.Client.Discovery.AddTicket(_jwt.Issue(w.Client.Local.Id, start.AddSeconds(60)));
        await using var link = await w.DialAsync();
        await AskAsync(link, "in");
        await w.DelayAsync(40);
        w.Client.Discovery.ReplaceTicket(_jwt.Issue(w.Client.Local.Id, start.AddSeconds(127)));
        var end = await link.Closed;
        Assert.InRange((w.World.Time.GetUtcNow() - start).TotalSeconds, 126, 127.1);
        Assert.Equal(CloseCode.NotAllowed, end.Code);
        Assert.StartsWith("the ticket has expired at ", end.Reason);
    });

    [Fact]
    public void The_client_also_validates_tickets() => Run(async w =>
    {
        await using var listener = w.Listen();
        var options = new DialOptions { Tickets = [_jwt] };
        Assert.Contains("the dial options reject it: there is no ticket", (await Assert.ThrowsAsync<LinkException>(() => w.DialAsync(options))).Message);
        w.Server.Discovery.AddTicket(_jwt.Issue(w.Server.Local.Id, w.World.Time.GetUtcNow().AddDays(1)));
        await using var link = await w.DialAsync(options);
        await AskAsync(link, "in");
        w.Server.Discovery.RemoveTicketsOf(_jwt.Class);
        var error = await Assert.ThrowsAsync<LinkException>(async () => await link.ReadAllAsync().ToListAsync());
        Assert.Contains("closed locally with 10403", error.Message);
    });

    [Fact]
    public void A_throwing_AcceptIf_denies_access() => Run(async w =>
    {
        await using var listener = w.Listen(new() { AcceptIf = static _ => throw new InvalidOperationException("secret") });
        Assert.DoesNotContain("secret", (await RefusedAsync(await w.DialAsync())).Message);
        Assert.Contains(w.Log.Lines, static line => line.Id == 1303);
    });

    [Fact]
    public void A_node_of_another_network_gets_no_link() => Run(async w =>
    {
        await using var listener = w.Listen();
        var stranger = await w.World.StartAsync("another");
        await Assert.ThrowsAsync<DiscoveryException>(async () => await stranger.Protocols.DialAsync(Lengths, w.Server.Local.Address));

        // A raw connection that skips discovery is rejected too.
        var connection = await stranger.Local.Endpoint.ConnectAsync(w.Server.Local.Id, w.Server.Local.Address.Addresses, Lengths.Name);
        Assert.Equal(CloseCode.DifferentNetwork, (await connection.WaitClosedAsync()).Code);
    });
}
