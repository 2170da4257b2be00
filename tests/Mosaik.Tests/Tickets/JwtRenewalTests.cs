using Mosaik.Collections;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Streams;
using Mosaik.Tests.Protocols;
using Mosaik.Tickets;
using static Mosaik.Tests.Protocols.ProtocolWorld;

namespace Mosaik.Tests.Tickets;

/// <summary>Tests JWT validation and renewal on running nodes.</summary>
public sealed class JwtRenewalTests
{
    [Fact]
    public void A_validator_that_admits_copied_tokens_is_refused_unless_that_is_allowed() => Run(async w =>
    {
        var (_, members) = Make(w);
        var shared = members with { Subject = "shop" };
        await using var safe = w.Server.Streams.Produce("safe", new ProducerOptions<int> { Tickets = [members, shared with { NodeClaim = "aud" }, shared with { AllowSharedTokens = true }] });
        Assert.Throws<MosaikConfigurationException>(() => w.Server.Streams.Produce("s", new ProducerOptions<int> { Tickets = [members, shared] }));
        Assert.Throws<MosaikConfigurationException>(() => w.Listen(new() { Tickets = [shared] }));
        Assert.Throws<MosaikConfigurationException>(() => w.Server.Groups.Join(GroupKey.FromSecret("key"), new() { Tickets = [shared] }));
        Assert.Throws<MosaikConfigurationException>(() => w.Server.Collections.Cache<int, int>("c", new() { Tickets = [shared] }));
        Assert.Equal(shared.Signature, (shared with { AllowSharedTokens = true }).Signature);
    });

    [Fact]
    public void Renewal_survives_failures_and_all_links_close_once_it_stops() => Run(async w =>
    {
        var (issuer, members) = Make(w);
        var asked = 0;
        await using var forServer = await JwtRenewal.StartAsync(w.Server, _ => Task.FromResult(issuer.IssueToken(w.Server.Local.Id)));
        var renewal = await JwtRenewal.StartAsync(
            w.Client, _ => ++asked % 4 == 1 ? Task.FromResult(issuer.IssueToken(w.Client.Local.Id)) : throw new IOException("away"));
        var foreign = new JwtIssuer(JwtKey.Hmac(new byte[32])).Issue(w.Client.Local.Id);
        w.Client.Discovery.AddTicket(foreign);

        await using var listener = w.Listen(new() { Tickets = [members] });
        await using var link = await w.DialAsync();
        await AskAsync(link, "in");
        await using var producer = w.Server.Streams.Produce("s", new ProducerOptions<int> { Tickets = [members] });
        await using var consumer = w.Client.Streams.Consume<int>("s");
        await using var first = w.Server.Groups.Join(GroupKey.FromSecret("key"), new() { Tickets = [members] });
        await using var second = w.Client.Groups.Join(GroupKey.FromSecret("key"), new() { Tickets = [members] });
        await w.DelayAsync(10);
        var (channel, bond) = (Assert.Single(producer.Consumers), Assert.Single(first.Bonds));

        await w.DelayAsync(600);
        Assert.Same(channel, Assert.Single(producer.Consumers));
        Assert.False(bond.IsTerminated);
        Assert.Equal(2, await AskAsync(link, "in"));
        Assert.InRange(w.Client.Discovery.Me.Entry.Tickets.Values.Count(static t => t.Class != Descriptions.GroupDefinitionsClass), 2, 3);
        Assert.Contains(foreign, w.Client.Discovery.Me.Entry.Tickets.Values);

        await renewal.DisposeAsync();
        await w.DelayAsync(61);
        Assert.Equal((0, 0), (producer.Consumers.Count, first.Bonds.Count));
        Assert.Equal(CloseCode.NotAllowed, (await link.Closed).Code);
        foreach (var id in new[] { 1302, 3030 })
            Assert.Contains(w.Log.Lines, line => line.Id == id && line.Text.Contains("expired at"));
        Assert.Contains("expired at", w.Client.Discovery.Me.Entry.ExplainTickets([members], w.World.Time.GetUtcNow()));
    });

    [Fact]
    public void A_peer_whose_clock_is_behind_keeps_the_link_across_a_renewal() => Run(async w =>
    {
        var (issuer, members) = Make(w);
        var early = TimeSpan.Zero;
        await using var renewal = await JwtRenewal.StartAsync(
            w.Client, _ => Task.FromResult((issuer with { NotBefore = w.World.Time.GetUtcNow() + early }).IssueToken(w.Client.Local.Id)));
        early = TimeSpan.FromSeconds(5);
        await using var listener = w.Listen(new() { Tickets = [members] });
        await using var link = await w.DialAsync();
        await AskAsync(link, "in");
        await w.DelayAsync(200);
        Assert.Equal(2, await AskAsync(link, "in"));
    });

    [Fact]
    public void An_invalid_first_token_throws_and_a_late_one_times_out() => Run(async w =>
    {
        await Assert.ThrowsAsync<FormatException>(() => JwtRenewal.StartAsync(w.Client, static _ => Task.FromResult("<html>")));
        await Assert.ThrowsAsync<FormatException>(() => JwtRenewal.StartAsync(w.Client, static _ => Task.FromResult(Tokens.Sign("{'exp':5}"))));
        await Assert.ThrowsAsync<MosaikTimeoutException>(() => JwtRenewal.StartAsync(w.Client, static _ => new TaskCompletionSource<string>().Task));
        Assert.Empty(w.Client.Discovery.Me.Entry.Tickets);
    });

    [Fact]
    public void A_collection_is_shared_from_the_moment_a_token_comes() => Run(async w =>
    {
        var (issuer, members) = Make(w);
        var options = new CollectionOptions { Tickets = [members] };
        w.Server.Discovery.AddTicket(issuer.Issue(w.Server.Local.Id));
        await using var written = w.Server.Collections.Map<string, int>("m", options);
        await using var read = w.Client.Collections.Map<string, int>("m", options);
        await written.When.Online();
        await written.SetAsync("a", 1);
        await w.DelayAsync(20);
        Assert.Empty(read);
        Assert.Contains(w.Log.Lines, static line => line.Id == 4091 && line.Text.EndsWith("there is no ticket for JwtValidator.", StringComparison.Ordinal));
        w.Client.Discovery.AddTicket(issuer.Issue(w.Client.Local.Id));
        await read.When.Online();
        Assert.Equal(1, read["a"]);
    });

    private static (JwtIssuer Issuer, JwtValidator Members) Make(ProtocolWorld w) => (
        new JwtIssuer(Tokens.Key) { Lifetime = TimeSpan.FromMinutes(1), TimeProvider = w.World.Time },
        new JwtValidator(Tokens.Key) { TimeProvider = w.World.Time });
}
