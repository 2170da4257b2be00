using Microsoft.Extensions.DependencyInjection;
using Mosaik.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Hosting.Settings;
using Mosaik.Networking;

namespace Mosaik.Hosting.Driver.Presets;

/// <summary>Applies the rules of <c>AddMosaikCluster</c> that hold in every environment (docs/guides/hosting.md#safe-defaults).</summary>
internal static class ClusterPreset
{
    /// <summary>
    /// Checks the options, and returns them with the policy for the node's groups. <paramref name="allowances"/> lists the checks that the
    /// setting <c>Mosaik:Allow</c> disables.
    /// </summary>
    /// <exception cref="MosaikConfigurationException">A required setting is missing. The message lists all missing settings.</exception>
    public static NetworkOptions Apply(NetworkOptions options, Allowances allowances, IServiceProvider provider, NodeRegistration registration)
    {
        var requirements = new ClusterRequirements(options, allowances, provider.IsDevelopment);
        requirements.Check(HasDurableGroups(provider, registration));

        // The application's clock is adopted only in development and tests.
        var hasCustomClock = provider.Clock != options.TimeProvider && provider.Clock != TimeProvider.System;
        var adoptsClock = hasCustomClock && (provider.IsDevelopment || IsFakeClock(provider.Clock.GetType()));
        return options with
        {
            Policy = options.Policy with
            {
                IsStrict = true, // rejects risky configurations instead of warning about them
                RejectsEarlyReads = !allowances.HasFlag(Allowances.EarlyReads),
                CopiesMutableValues = !allowances.HasFlag(Allowances.SharedValues),
                ApplicationTime = adoptsClock ? provider.Clock : null,
                PrepareGroup = CheckGroup,
            },
        };

        // The application can also open groups on the injected Network, so each group is checked again when the node joins it.
        GroupOptions CheckGroup(GroupOptions group, IStateSync? sync)
        {
            requirements.Check(hasDurableGroups: !IsVolatile(group.Name));
            group.Tickets.ThrowIfUnsafe();
            OptionCheck.Require(
                sync is not LogReplaySync || allowances.HasFlag(Allowances.NoSnapshots), "StateSync",
                $"of the group \"{group.Name}\" must be SnapshotSync, which implementing ISnapshotable<TState> selects. Otherwise the log grows "
                + "without bound, and adding snapshots later creates another group. If the group already has data, add NoSnapshots to Mosaik:Allow");
            return group;
        }
    }

    /// <summary>
    /// Returns a finding (an item of the node's health report) if the cluster has been bootstrapped (<c>Anchor</c> is set) but its id is not
    /// configured. The setting cannot be required, because the id exists only after the first deployment.
    /// </summary>
    public static IEnumerable<Finding> FindMissingClusterId(Network node)
    {
        if (node.Groups.Context is not { ClusterId: null, Definitions.Anchor: not null } context)
            yield break;
        yield return new Finding(
            "cluster-id-missing", FindingLevel.Notice, "Mosaik:ClusterId is not set.", "The cluster has been bootstrapped, but the settings do not say so.",
            context.Storage is null
                ? "If new replicas cannot reach the running ones, or all replicas restart at once, the replicas create a new, empty cluster."
                : "If the volumes of all replicas are missing at a start, the replicas create a new, empty cluster.",
            "Set Mosaik:ClusterId on all replicas to the cluster id that 'mosaik status' shows.");
    }

    /// <summary>Whether a type is or extends <c>FakeTimeProvider</c>. The name is compared so that this package needs no testing package.</summary>
    public static bool IsFakeClock(Type? type) => type is not null && (type.Name == "FakeTimeProvider" || IsFakeClock(type.BaseType));

    /// <summary>Whether the application or an integration uses a Raft group whose data must survive restarts. Streams and caches do not.</summary>
    private static bool HasDurableGroups(IServiceProvider provider, NodeRegistration registration) =>
        registration.Components.Any(static component => component.Kind is not ("producer" or "consumer" or "cache") && !IsVolatile(component.Name))
        || LiveSettings.FindAll(provider).Any()
        || provider.GetServices<CollectionInUse>().Any()
        || provider.GetServices<GroupInUse>().Any(static group => group.NodeKey is null);

    // Rate limit counters are deliberately kept in memory and without a quorum.
    private static bool IsVolatile(string? group) => group == "rate-limits";
}

/// <summary>Marks a node on which an integration, such as locks or Orleans, joins a group after the node has started.</summary>
internal sealed record GroupInUse(string? NodeKey);
