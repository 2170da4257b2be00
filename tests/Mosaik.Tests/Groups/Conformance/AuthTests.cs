using System.Text;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Conformance;

/// <summary>Rust mosaik's membership authorization tests. The tickets hold an expiration time in milliseconds instead of a JWT.</summary>
public abstract class AuthTests : GroupConformanceTests
{
    [Fact]
    public Task Authorized_peers_can_bond() => RunAsync(async env =>
    {
        var validator = new Validator("a", env.Time);
        var nodes = await env.StartManyAsync(4);
        nodes[0].Discovery.AddTicket(validator.Ticket("n0", 3600));
        nodes[1].Discovery.AddTicket(validator.Ticket("n1", 3600));
        nodes[2].Discovery.AddTicket(validator.Ticket("n2", -3600));
        var groups = nodes.Select(n => env.JoinElection(n, options: Requires(validator))).ToArray();
        await env.DiscoverAsync(nodes);
        await env.WithinAsync(groups[0].Bonds.WhenAny(b => b.Count == 1).WaitAsync(), 8);
        await env.WithinAsync(groups[1].Bonds.WhenAny(b => b.Count == 1).WaitAsync(), 8);
        await env.SettleAsync(3);
        Assert.Equal(nodes[1].Local.Id, Assert.Single(groups[0].Bonds).PeerId);
        Assert.Equal(nodes[0].Local.Id, Assert.Single(groups[1].Bonds).PeerId);
        Assert.Empty(groups[2].Bonds);
        Assert.Empty(groups[3].Bonds);
        Assert.True(groups[0].When.Authorized().IsMet);
        Assert.False(groups[3].When.Authorized().IsMet);
    });

    [Fact]
    public Task Bond_terminated_on_ticket_revocation() => RunAsync(async env =>
    {
        var validator = new Validator("a", env.Time);
        var (nodes, groups) = await PairAsync(env, validator, 3600);
        Assert.True(groups[0].Bonds.TryGet(nodes[1].Local.Id, out var bond));
        nodes[1].Discovery.RemoveTicketsOf(validator.Class);
        await nodes[0].Discovery.FeedAsync(nodes[1].Discovery.Me);
        await env.WithinAsync(new ValueTask<Mosaik.Networking.CloseCode>(bond.Terminated), 8);
        Assert.Empty(groups[0].Bonds);
        await env.WithinAsync(groups[1].When.Authorized().Not().WaitAsync(), 1);
        var error = await Assert.ThrowsAsync<GroupOfflineException<Unit>>(async () => await groups[1].ExecuteAsync(default));
        Assert.Equal((OfflineOutcome.NotSubmitted, OfflineReason.Unauthorized), (error.Outcome, error.Reason));
    });

    [Fact]
    public Task Group_key_derived_from_validator() => RunAsync(async env =>
    {
        var validator = new Validator("a", env.Time);
        var (nodes, groups) = (await env.StartManyAsync(2), new List<Group<Unit, Unit, Unit>>());
        foreach (var node in nodes)
        {
            node.Discovery.AddTicket(validator.Ticket("x", 3600));
            groups.Add(env.JoinElection(node, GroupKey.FromValidator(new Validator("a", env.Time)), Requires(validator)));
        }

        Assert.Equal(groups[0].Id, groups[1].Id);
        await env.DiscoverAsync(nodes);
        await env.WithinAsync(groups[0].Bonds.WhenAny(b => b.Count == 1).WaitAsync(), 8);
    });

    [Fact]
    public Task Mismatched_auth_config_prevents_bonding() => RunAsync(async env =>
    {
        var (a, b) = (new Validator("a", env.Time), new Validator("b", env.Time));
        var nodes = await env.StartManyAsync(2);
        foreach (var node in nodes)
        {
            node.Discovery.AddTicket(a.Ticket("x", 3600));
            node.Discovery.AddTicket(b.Ticket("x", 3600));
        }

        var (g0, g1) = (env.JoinElection(nodes[0], options: Requires(a)), env.JoinElection(nodes[1], options: Requires(b)));
        Assert.NotEqual(g0.Id, g1.Id);
        await env.DiscoverAsync(nodes);
        await env.SettleAsync(3);
        Assert.Empty(g0.Bonds);
        Assert.Empty(g1.Bonds);
    });

    [Fact]
    public Task Multiple_ticket_validators() => RunAsync(async env =>
    {
        var (a, b) = (new Validator("a", env.Time), new Validator("b", env.Time));
        var nodes = await env.StartManyAsync(3);
        foreach (var node in nodes)
            node.Discovery.AddTicket(a.Ticket("x", 3600));
        foreach (var node in nodes[..2])
            node.Discovery.AddTicket(b.Ticket("x", 3600));
        var groups = nodes.Select(n => env.JoinElection(n, options: Requires(a, b))).ToArray();
        await env.DiscoverAsync(nodes);
        await env.WithinAsync(groups[0].Bonds.WhenAny(x => x.Count == 1).WaitAsync(), 8);
        await env.SettleAsync(3);
        Assert.Equal(nodes[1].Local.Id, Assert.Single(groups[0].Bonds).PeerId);
        Assert.Empty(groups[2].Bonds);
    });

    private static GroupOptions Requires(params ITicketValidator[] validators) => new() { Tickets = validators };

    private protected static async Task<(Network[] Nodes, Group<Unit, Unit, Unit>[] Groups)> PairAsync(
        GroupTestEnvironment env, Validator validator, double seconds)
    {
        var nodes = await env.StartManyAsync(2);
        foreach (var node in nodes)
            node.Discovery.AddTicket(validator.Ticket("x", seconds));
        var groups = nodes.Select(n => env.JoinElection(n, options: Requires(validator))).ToArray();
        await env.DiscoverAsync(nodes);
        foreach (var group in groups)
        {
            await env.WithinAsync(group.Bonds.WhenAny(b => b.Count == 1).WaitAsync(), 8);
            await env.WithinAsync(group.When.Online().WaitAsync(), GroupWorld.ElectionWait);
        }

        return (nodes, groups);
    }

    private protected sealed class Validator(string name, TimeProvider time) : ITicketValidator
    {
        public TicketClass Class => $"class {name}";

        public UniqueId Signature => UniqueId.From(name);

        public Ticket Ticket(string holder, double seconds) =>
            new(Class, Encoding.ASCII.GetBytes($"{holder} {(time.GetUtcNow() + TimeSpan.FromSeconds(seconds)).ToUnixTimeMilliseconds()}"));

        public bool TryValidate(ReadOnlySpan<byte> ticket, PeerEntry peer, out Expiration expiration)
        {
            var end = long.Parse(Encoding.ASCII.GetString(ticket).Split(' ')[1], System.Globalization.CultureInfo.InvariantCulture);
            expiration = Expiration.At(DateTimeOffset.FromUnixTimeMilliseconds(end));
            return !expiration.IsExpired(time.GetUtcNow());
        }
    }
}

/// <inheritdoc cref="AuthTests"/>
public sealed class AuthVirtualTests : AuthTests
{
    [Fact]
    public Task A_ticket_that_expires_ends_the_bond_on_both_sides() => RunAsync(async env =>
    {
        var validator = new Validator("a", env.Time);
        var (_, groups) = await PairAsync(env, validator, 30);
        await env.SettleAsync(15);
        Assert.Single(groups[0].Bonds);
        await env.WithinAsync(groups[0].Bonds.WhenAny(b => b.Count == 0).WaitAsync(), 16);
        await env.WithinAsync(groups[1].When.Offline().WaitAsync(), 1);
        await env.SettleAsync(5);
        Assert.Empty(groups[0].Bonds);
    });

    internal override Task RunAsync(Func<GroupTestEnvironment, Task> test) => RunVirtuallyAsync(test);
}

/// <inheritdoc cref="AuthTests"/>
public sealed class AuthUdpTests : AuthTests
{
    internal override Task RunAsync(Func<GroupTestEnvironment, Task> test) => RunOnUdpAsync(test);
}
