using System.Net;
using System.Text;
using Mosaik.Networking.Protocol.Routers;
using Mosaik.Testing;

namespace Mosaik.Tests.Networking.Routers;

/// <summary>Tests port mapping without sockets (docs/protocol/routers.md#port-mapping). tests/hosts uses a real router.</summary>
public sealed class PortMappingTests
{
    public static TheoryData<string> Protocols => ["PCP", "NAT-PMP", "UPnP"];

    [Theory, MemberData(nameof(Protocols))]
    public void A_port_is_mapped_renewed_and_given_back(string protocol)
    {
        var router = new MappingRouter(protocol) { OccupiedPort = 4433 };
        router.Exchange();
        var mapped = new IPEndPoint(router.Address, Assert.Single(router.Ports));
        Assert.Equal((mapped, protocol), (router.Core.MappedAddress, router.Core.OutcomeDescription));

        router.Ports.Clear();   // the router has restarted
        var before = router.Now;
        Assert.Equal(PortMappingCore.RequestedLifetime / 2, router.Next());
        Assert.Equal(before + (PortMappingCore.RequestedLifetime / 2), router.Now);  // no request timed out
        Assert.Equal((mapped, mapped.Port), (router.Core.MappedAddress, Assert.Single(router.Ports)));

        router.Core.BeginShutdown();
        router.Exchange();
        Assert.Empty(router.Ports);
        Assert.Null(router.Core.GetRequest(TimeSpan.FromDays(1)));
    }

    [Fact]
    public void Requests_have_the_bytes_of_their_standards()
    {
        var router = new MappingRouter("NAT-PMP");
        router.Exchange();
        router.Core.BeginShutdown();
        router.Exchange();
        string[] sent = [.. router.Requests.Cast<RouterRequest.Datagram>().Select(static d => Convert.ToHexStringLower(d.Bytes))];
        Assert.Matches("^0201 0000 00000258 0{20}ffffc0a80102 .{24} 11000000 1151 1151 0{20}ffff00000000$".Replace(" ", "", StringComparison.Ordinal), sent[0]);
        Assert.Equal(["0000", "000100001151115100000258", "000100001151000000000000"], sent[1..]);
    }

    [Fact]
    public void A_silent_router_is_retried_with_backoff()
    {
        var router = new MappingRouter(null);
        router.Exchange();
        Assert.Equal((9, "PCP: no answer; NAT-PMP: no answer; UPnP: no answer"), (router.Requests.Count, router.Core.OutcomeDescription));
        Assert.Equal([1, 2, 4, 8, 16, 30, 30], Enumerable.Range(0, 7).Select(_ => router.Next().TotalMinutes));
        router.Core.BeginShutdown();
        Assert.Null(router.Core.GetRequest(router.Now));
    }

    [Theory, InlineData("UPnP"), InlineData(null)]
    public void A_renewal_that_fails_tries_the_other_protocols_before_the_address_is_withdrawn(string? then)
    {
        var router = new MappingRouter("NAT-PMP") { Lifetime = 120 };
        router.Exchange();
        router.Protocol = then;
        Assert.Equal(TimeSpan.FromMinutes(1), router.Next());
        Assert.Equal(then is not null, router.Core.MappedAddress is not null);
    }

    [Theory, MemberData(nameof(Protocols))]
    public void A_mapping_that_differs_from_the_observed_address_is_released_and_not_published(string protocol)
    {
        var router = new MappingRouter(protocol) { Address = IPAddress.Parse("100.64.0.5") };
        router.Exchange();
        Assert.Null(router.Core.MappedAddress);
        Assert.Empty(router.Ports);
        Assert.Contains("203.0.113.7", router.Core.OutcomeDescription, StringComparison.Ordinal);

        router.Core.OnAddressObserved(router.Address);
        router.Exchange();
        Assert.Equal(new IPEndPoint(router.Address, 4433), router.Core.MappedAddress);
    }

    [Theory, InlineData("PCP", 1), InlineData("NAT-PMP", 0), InlineData("UPnP", 0)]
    public void Very_short_and_permanent_leases_are_rejected(string protocol, uint seconds)
    {
        var router = new MappingRouter(protocol) { Lifetime = seconds };
        router.Exchange();
        Assert.Null(router.Core.MappedAddress);
        Assert.Equal(PortMappingCore.InitialRetryDelay, router.Next());
    }

    [Fact]
    public void Responses_from_other_hosts_or_for_other_mappings_are_ignored()
    {
        var core = new MappingRouter(null).Core;
        var request = Assert.IsType<RouterRequest.Datagram>(core.GetRequest(TimeSpan.Zero));
        byte[] answer = [2, 0x81, .. request.Bytes[2..56], 203, 0, 113, 7];
        Assert.False(core.OnDatagram(TimeSpan.Zero, IPEndPoint.Parse("192.168.1.9:5351"), answer));
        Assert.False(core.OnDatagram(TimeSpan.Zero, IPEndPoint.Parse("192.168.1.1:5350"), answer));
        foreach (var at in (int[])[1, 24, 35, 36, 41])
            Assert.False(core.OnDatagram(TimeSpan.Zero, request.Destinations[0], [.. answer[..at], (byte)~answer[at], .. answer[(at + 1)..]]));
        Assert.True(core.OnDatagram(TimeSpan.Zero, request.Destinations[0], answer));
        Assert.NotNull(core.MappedAddress);
    }

    [Theory]
    [InlineData("http://192.168.1.1:5000/", "http://192.168.1.9/"), InlineData("http://192.168.1.1:5000/", "http://192.168.1.1@example.org/")]
    [InlineData("http://192.168.1.1:5000/", "https://192.168.1.1/"), InlineData("http://192.168.1.1:5000/", "/")]
    [InlineData("ip?a", "http://192.168.1.9/ip?a"), InlineData("ip?a", "//example.org/ip?a"), InlineData("ip?a", "file:///ip?a")]
    public void Urls_that_point_away_from_the_router_are_not_followed(string honest, string named)
    {
        // The router fails the test if it is asked with another host.
        var router = new MappingRouter("UPnP")
        {
            TransformResponse = bytes => Encoding.UTF8.GetBytes(Encoding.UTF8.GetString(bytes).Replace(honest, named, StringComparison.Ordinal)),
        };
        router.Exchange();
        Assert.Null(router.Core.MappedAddress);
    }

    [Theory, InlineData("PCP", 100_000), InlineData("NAT-PMP", 100_000), InlineData("UPnP", 20_000)]
    public void Mutated_responses_yield_a_mapping_at_the_known_address_or_none(string protocol, int answers)
    {
        var random = new SimulationRandom(7);
        var router = new MappingRouter(protocol)
        {
            TransformResponse = bytes =>
            {
                answers--;
                for (var i = bytes.Length == 0 ? 0 : random.NextBelow(3); i > 0; i--)
                    bytes[random.NextBelow(bytes.Length)] = (byte)(random.NextBelow(2) == 0 ? random.NextBelow(256) : "<>/:&\n"[random.NextBelow(6)]);
                return random.NextBelow(8) == 0 ? bytes[..random.NextBelow(bytes.Length + 1)] : bytes;
            },
        };
        router.Exchange();
        while (answers > 0)
        {
            router.Requests.Clear();
            Assert.InRange(router.Next(), TimeSpan.FromSeconds(5), PortMappingCore.MaxRetryDelay);
            Assert.True(router.Core.MappedAddress is null || (router.Core.MappedAddress.Port > 0 && router.Core.MappedAddress.Address.Equals(router.Address)));
        }
    }
}
