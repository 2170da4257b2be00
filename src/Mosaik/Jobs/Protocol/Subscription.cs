namespace Mosaik.Jobs.Protocol;

/// <summary>The settings that a worker requests for its consumer group.</summary>
/// <param name="Group">The consumer group.</param>
/// <param name="Types">The job types that the group receives. An empty list selects all types.</param>
/// <param name="MaxBytes">The quota of the group, or 0 for none.</param>
/// <param name="RetentionMs">How long dead letters are kept, or 0 to keep them indefinitely.</param>
internal sealed record Subscription(string Group, string[] Types, long MaxBytes, long RetentionMs)
{
    public static Subscription Unrestricted { get; } = new(Group: "", Types: [], MaxBytes: 0, RetentionMs: 0);

    public static IEqualityComparer<Subscription> ValueComparer { get; } = EqualityComparer<Subscription>.Create(static (first, other) =>
        (first?.Group, first?.MaxBytes, first?.RetentionMs) == (other?.Group, other?.MaxBytes, other?.RetentionMs)
        && (first?.Types).AsSpan().SequenceEqual(other?.Types));

    public bool IsValid() => Group.Length <= JobLimits.MaxNameLength && MaxBytes >= 0 && RetentionMs is >= 0 and <= JobLimits.MaxDelayMs
        && Types.Length <= JobLimits.MaxJobTypes && Array.TrueForAll(Types, static type => type.Length <= JobLimits.MaxTextLength);

    /// <summary>Whether the group receives a job of this type. Every group receives the jobs without a type.</summary>
    public bool Includes(string? type) => type is null || Types is [] || Array.IndexOf(Types, type) >= 0;

    /// <summary>Combines the settings of two workers, choosing for each setting the value that retains more jobs.</summary>
    public Subscription Merge(Subscription other) =>
        new(Group, MergeTypes(Types, other.Types), MergeLimits(MaxBytes, other.MaxBytes), MergeLimits(RetentionMs, other.RetentionMs));

    // Selects all types (an empty list) if either worker does, or if the union is too long.
    private static string[] MergeTypes(string[] first, string[] other)
    {
        if (first is [] || other is [])
            return [];
        var union = first.Union(other, StringComparer.Ordinal).ToArray();
        return union.Length <= JobLimits.MaxJobTypes ? union : [];
    }

    private static long MergeLimits(long first, long other) => first == 0 || other == 0 ? 0 : Math.Max(first, other);
}

/// <summary>The state that feature level 2 (the second version of the queue's state machine) adds to a consumer group.</summary>
/// <param name="Subscription">The merged subscriptions of the group's workers. They remain in effect while the group has no worker.</param>
/// <param name="TypeRetentionDeadline">
/// After a worker has left, no type is unsubscribed before this time (queue time in ms), in case the worker returns. Otherwise null.
/// </param>
/// <param name="IsPaused">Whether the assignment of jobs is suspended.</param>
/// <param name="FormerTypes">
/// The types that are no longer subscribed, most recent first. A remaining job of such a type fails if it has no handler, and is not skipped.
/// </param>
internal sealed record GroupPolicy(Subscription Subscription, long? TypeRetentionDeadline, bool IsPaused, string[] FormerTypes)
{
    public bool IsOrWasSubscribedTo(string type) => Subscription.Includes(type) || Array.IndexOf(FormerTypes, type) >= 0;
}
