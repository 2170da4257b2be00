namespace Mosaik.Simulation.Streams.Sharing;

/// <summary>The oracles' record of one written message.</summary>
internal sealed class Message(Source source, Reading reading, int subscriptionCount)
{
    public Source Source => source;

    public Reading Reading => reading;

    /// <summary>What has become of the message in each subscription.</summary>
    public Copy[] Copies { get; } = [.. Enumerable.Range(0, subscriptionCount).Select(static _ => new Copy())];

    /// <summary>Whether handlers throw in every attempt.</summary>
    public bool IsPoison { get; init; }

    /// <summary>The number of times that handlers still throw before they succeed.</summary>
    public int FailuresLeft { get; set; }

    /// <summary>Whether the first attempt waits for its cancellation, in each subscription with a time limit.</summary>
    public bool Hangs { get; init; }

    /// <summary>Whether the first attempt throws in each subscription.</summary>
    public bool FailsOnce { get; init; }

    /// <summary>Whether the handlers take no time.</summary>
    public bool IsInstant { get; init; }

    public bool IsAccepted { get; set; }

    public bool HasReachedDashboard { get; set; }

    /// <summary>How often the producer has passed the message to its sink, which does not say for which subscription.</summary>
    public int ReportCount { get; set; }

    /// <summary>The number of subscriptions that must still finish the message or report it.</summary>
    public int OwedCount => Copies.Count(static copy => !copy.IsOptional && copy.FinishedBy.Count == 0) - ReportCount;

    /// <summary>Whether later messages of its key may start in a subscription.</summary>
    public bool IsOverIn(Subscription subscription) =>
        ReportCount > 0 || Copies[subscription.Index] is { IsOptional: true } or { IsSkipped: true } or { FinishedBy.Count: > 0 };

    public override string ToString() => $"message {reading.Number} of {source} (device {reading.Device}, {reading.Site})";

    internal sealed class Copy
    {
        /// <summary>Whether a filter that its producer may have applied excludes the message.</summary>
        public bool IsOptional { get; set; }

        /// <summary>Whether a member's handler has thrown in all attempts.</summary>
        public bool IsSkipped { get; set; }

        /// <summary>When an attempt first failed for a reason other than an outage.</summary>
        public TimeSpan? FaultyAt { get; set; }

        /// <summary>The position of the latest attempt among all attempts of the subscription, or zero.</summary>
        public long LastStart { get; set; }

        public int RunningCount { get; set; }

        public List<Member> FinishedBy { get; } = [];
    }
}
