using System.Globalization;

namespace Mosaik.Bench.Contracts.Messaging;

/// <summary>The parameters of a messaging benchmark, parsed from a variant such as <c>1to8,size=64,rate=1000</c>.</summary>
/// <param name="Producers">The number of producers.</param>
/// <param name="Consumers">The number of consumers. Each receives every message.</param>
/// <param name="Size">Payload bytes of a message.</param>
/// <param name="Rate">Messages per second, or 0 to send as fast as backpressure allows.</param>
/// <param name="CountsBytes">Whether bytes are counted instead of messages.</param>
/// <param name="PausesFirstConsumer">Whether the first consumer stops reading for a while.</param>
/// <param name="ExcludesFirstConsumer">Whether the first consumer is not counted.</param>
/// <param name="UsesBusyPolling">Whether receivers poll instead of sleeping between messages, if the system supports that.</param>
/// <param name="UsesRelay">Whether everything goes through a relay.</param>
public sealed record MessagePlan(
    int Producers, int Consumers, int Size, int Rate, bool CountsBytes, bool PausesFirstConsumer, bool ExcludesFirstConsumer, bool UsesBusyPolling, bool UsesRelay)
{
    /// <summary>How long the first consumer pauses.</summary>
    public static TimeSpan PauseDuration { get; } = TimeSpan.FromSeconds(10);

    public static MessagePlan Parse(string variant)
    {
        ArgumentNullException.ThrowIfNull(variant);
        var plan = new MessagePlan(1, 1, 64, 0, CountsBytes: false, PausesFirstConsumer: false, ExcludesFirstConsumer: false, UsesBusyPolling: false, UsesRelay: false);
        foreach (var part in variant.Split(',', StringSplitOptions.RemoveEmptyEntries))
        {
            plan = part.Split('=', 2) switch
            {
                ["size", var size] => plan with { Size = Number(size) },
                ["rate", var rate] => plan with { Rate = Number(rate) },
                ["bytes"] => plan with { CountsBytes = true },
                ["stop"] => plan with { PausesFirstConsumer = true, ExcludesFirstConsumer = true },
                ["awake"] => plan with { UsesBusyPolling = true },
                ["relay"] => plan with { UsesRelay = true },
                ["spare"] => plan with { ExcludesFirstConsumer = true },
                [var shape] when shape.Split("to") is [var producers, var consumers] =>
                    plan with { Producers = Number(producers), Consumers = Number(consumers) },
                _ => throw new FormatException($"unknown part of a variant: {part}"),
            };
        }

        return plan;
    }

    private static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);
}
