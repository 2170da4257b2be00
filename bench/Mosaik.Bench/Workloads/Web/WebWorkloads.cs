using System.Globalization;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Web;

/// <summary>Defines benchmarks W1 and W2, which compare three web servers that use Mosaik with three that use Redis, and U1 for functions.</summary>
internal static class WebWorkloads
{
    public static IReadOnlyList<Workload> All { get; } =
    [
        Create("W1", "SignalR on three servers: 100 bytes to all clients, deliveries", ["clients=30", "clients=3"], "hub-server", "hub-clients", target: 1.7),
        Create("W2", "rate limits of three servers: decisions, with concurrent callers on each", ["callers=20", "callers=200", "callers=1", "callers=20,first"],
            "limit-server", null, target: 2),
        new("U1", "function calls between two processes: an echo", "rate", ["callers=64,tick", "callers=64,order", "callers=1,tick"], 2, [Placement.Free])
        {
            QuickVariants = ["callers=64,tick", "callers=64,order"],
            Ours = static variant => new EchoSide("mosaik", variant.Split(',')[1], CountOf(variant)),
            Peers = static variant => [() => new EchoSide("grpc", variant.Split(',')[1], CountOf(variant))],
            Targets = static (variant, _) => variant == "callers=64,order" ? new Target(4, null) : new Target(1, CountOf(variant) == 64 ? 3 : 1.5),
        },
    ];

    /// <summary>Creates a benchmark whose target applies only to the first variant.</summary>
    private static Workload Create(string id, string title, string[] variants, string server, string? load, double target) =>
        new(id, title, "rate", variants, 2, [Placement.Free])
        {
            QuickVariants = [variants[0]],
            Ours = variant => new WebSide(server, load, CountOf(variant), usesRedis: false),
            Peers = variant => [() => new WebSide(server, load, CountOf(variant), usesRedis: true)],
            Targets = (variant, _) => variant == variants[0] ? new Target(target, null) : null,
        };

    private static int CountOf(string variant) => int.Parse(variant.Split('=', ',')[1], CultureInfo.InvariantCulture);
}
