using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Mosaik.Hosting.Driver.Presets;

/// <summary>Tells the rules for all nodes (docs/guides/hosting.md#safe-defaults) what the host knows: its environment and its registered objects.</summary>
internal static class ClusterPreset
{
    public static NetworkOptions Apply(NetworkOptions options, IServiceProvider provider, NodeRegistration registration, DevelopmentNode? development)
    {
        var origin = new StartOrigin
        {
            Section = registration.Section,
            IsDevelopment = development is not null,
            Deployment = FindDeployment(provider, development),
            FindStorageRules = () => FindStorageRules(provider, registration),
        };

        // The application's clock is adopted only in development and tests.
        var hasCustomClock = provider.Clock != options.TimeProvider && provider.Clock != TimeProvider.System;
        var adoptsClock = hasCustomClock && (provider.IsDevelopment || IsFakeClock(provider.Clock.GetType()));
        return options with { Origin = origin, Policy = options.Policy with { ApplicationTime = adoptsClock ? provider.Clock : null } };
    }

    /// <summary>Whether a type is or extends <c>FakeTimeProvider</c>. The name is compared so that this package needs no testing package.</summary>
    public static bool IsFakeClock(Type? type) => type is not null && (type.Name == "FakeTimeProvider" || IsFakeClock(type.BaseType));

    private static string? FindDeployment(IServiceProvider provider, DevelopmentNode? development)
    {
        var configuration = provider.GetService<IConfiguration>();
        if (development is not null)
            return development.IsDevelopersRun ? null : StartOrigin.FindPlatform(name => configuration?[name]);

        // A plain service collection has no environment, and is treated like a program without a host.
        return provider.GetService<IHostEnvironment>() is { } environment ? $"the environment is {environment.EnvironmentName}" : StartOrigin.Code.Deployment;
    }

    /// <summary>Returns the storage rules that apply to any object of the application or of an integration. Streams and caches store nothing.</summary>
    private static Allowances FindStorageRules(IServiceProvider provider, NodeRegistration registration)
    {
        var hasIntegration = (registration.Key is null && (LiveSettings.FindAll(provider).Any() || provider.GetServices<CollectionInUse>().Any()))
            || provider.GetServices<GroupInUse>().Any(group => group.NodeKey == registration.Key);
        var section = provider.GetRequiredKeyedService<NodeStarter>(registration.ServiceKey).Section;
        return registration.Components.Aggregate(
            hasIntegration ? ClusterRequirements.StorageRules : Allowances.None,
            (rules, component) => component.ReadReplication is { } read ? rules | ClusterRequirements.GetStorageRules(read(section), component.IsReader) : rules);
    }
}

/// <summary>Marks a node on which an integration, such as locks or Orleans, joins a group after the node has started.</summary>
internal sealed record GroupInUse(string? NodeKey);
