using System.Globalization;

namespace Mosaik.Bench.Contracts.Consensus;

/// <summary>The parameters of a consensus benchmark, parsed from a variant such as <c>n=3,inflight=128,size=64,available,feed</c>.</summary>
/// <param name="Members">The number of members.</param>
/// <param name="InFlight">The number of commands that the leader's client keeps in flight.</param>
/// <param name="Size">Bytes of an encoded command.</param>
/// <param name="IsFeed">Whether the client waits only for the append to the leader's log. Only committed commands are counted.</param>
/// <param name="IsAvailable">Mosaik only: whether the safety mode is Available instead of Majority.</param>
/// <param name="HasLog">DotNext only: whether its write-ahead log is enabled.</param>
public sealed record ConsensusPlan(int Members, int InFlight, int Size, bool IsFeed, bool IsAvailable, bool HasLog)
{
    /// <summary>Whether every member flushes to a real disk.</summary>
    public bool IsOnDisk { get; init; }

    /// <summary>Whether the callers make linearizable reads instead of writes.</summary>
    public bool IsRead { get; init; }

    /// <summary>Whether a map has JSON values.</summary>
    public bool IsJson { get; init; }

    /// <summary>Mosaik only: whether the members have the default settings, instead of postcard and <see cref="ElectionTimes"/>.</summary>
    public bool HasDefaults { get; init; }

    public static ConsensusPlan Parse(string variant)
    {
        ArgumentNullException.ThrowIfNull(variant);
        var plan = new ConsensusPlan(3, 1, 64, false, false, false);
        foreach (var part in variant.Split(',', StringSplitOptions.RemoveEmptyEntries))
        {
            plan = part.Split('=') switch
            {
                ["n", var n] => plan with { Members = Number(n) },
                ["inflight", var n] => plan with { InFlight = Number(n) },
                ["size", var n] => plan with { Size = Number(n) },
                ["feed"] => plan with { IsFeed = true },
                ["available"] => plan with { IsAvailable = true },
                ["disk"] => plan with { IsOnDisk = true },
                ["read"] => plan with { IsRead = true },
                ["json"] => plan with { IsJson = true },
                ["defaults"] => plan with { HasDefaults = true },
                ["log"] => plan with { HasLog = true },
                _ => throw new ArgumentOutOfRangeException(nameof(variant), part, "unknown part of a variant"),
            };
        }

        return plan;
    }

    private static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);
}
