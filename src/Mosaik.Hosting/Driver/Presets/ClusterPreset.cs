using Microsoft.Extensions.DependencyInjection;
using Mosaik.Networking;

namespace Mosaik.Hosting.Driver.Presets;

/// <summary>Applies the rules of <c>AddMosaikCluster</c> that hold in every environment (docs/guides/hosting.md#safe-defaults).</summary>
internal static class ClusterPreset
{
    /// <summary>Checks the options, and returns them with the policy for the node's groups.</summary>
    /// <exception cref="MosaikConfigurationException">A required setting is missing. The message lists all missing settings.</exception>
    public static NetworkOptions Apply(NetworkOptions options, IServiceProvider provider, NodeRegistration registration)
    {
        var requirements = GetRequirements(options, provider, registration);
        options = requirements.Apply(HasDurableGroups(provider, registration, requirements));

        // The application's clock is adopted only in development and tests.
        var hasCustomClock = provider.Clock != options.TimeProvider && provider.Clock != TimeProvider.System;
        var adoptsClock = hasCustomClock && (provider.IsDevelopment || IsFakeClock(provider.Clock.GetType()));
        return options with { Policy = options.Policy with { ApplicationTime = adoptsClock ? provider.Clock : null } };
    }

    /// <summary>Whether a type is or extends <c>FakeTimeProvider</c>. The name is compared so that this package needs no testing package.</summary>
    public static bool IsFakeClock(Type? type) => type is not null && (type.Name == "FakeTimeProvider" || IsFakeClock(type.BaseType));

    private static ClusterRequirements GetRequirements(NetworkOptions options, IServiceProvider provider, NodeRegistration registration) =>
        new(options, isHosted: true, provider.IsDevelopment, registration.Section);

    /// <summary>Whether the application or an integration uses a Raft group whose data must survive restarts. Streams and caches do not.</summary>
    /// <remarks>
    /// A client of a work queue has no data either. Finding its role runs the application's callbacks before the node exists, so the role
    /// is read only if a member's requirements are not met.
    /// </remarks>
    private static bool HasDurableGroups(IServiceProvider provider, NodeRegistration registration, ClusterRequirements requirements) =>
        registration.Components.Any(c => c.Kind is not ("producer" or "consumer" or "cache") && !ClusterRequirements.IsVolatile(c.Name)
            && (c.IsClient is null || requirements.AllowsDurableGroups || !c.IsClient(provider)))
        || (registration.Key is null && (LiveSettings.FindAll(provider).Any() || provider.GetServices<CollectionInUse>().Any()))
        || provider.GetServices<GroupInUse>().Any(group => group.NodeKey == registration.Key);
}

/// <summary>Marks a node on which an integration, such as locks or Orleans, joins a group after the node has started.</summary>
internal sealed record GroupInUse(string? NodeKey);
