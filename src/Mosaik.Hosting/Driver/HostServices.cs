using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Mosaik.Hosting.Driver.Presets;
using Mosaik.Networking;

namespace Mosaik.Hosting.Driver;

/// <summary>Resolves the host services that are used by the node and by integrations such as the SignalR backplane.</summary>
internal static class HostServices
{
    extension(IServiceProvider provider)
    {
        public TimeProvider Clock => provider.GetService<TimeProvider>() ?? TimeProvider.System;

        public ITestCluster? TestCluster => provider.GetService<ITestCluster>();

        public bool UsesReadYourWrites => provider.GetService<ReadYourWritesRegistration>()?.IsEnabled == true;

        /// <summary>Whether the node gets the defaults of the Development environment, as a test's node does in every environment.</summary>
        public bool IsDevelopment => provider.TestCluster is not null || provider.GetService<IHostEnvironment>()?.IsDevelopment() == true;

        /// <summary>Whether a build tool runs the host. The node is then empty and is discarded afterwards, so no background work may start.</summary>
        public bool IsDesignTime => DesignTime.IsTool(provider.GetService<EntryAssembly>()?.Name ?? Assembly.GetEntryAssembly()?.GetName().Name);

        public ILogger Logger => provider.GetService<ILoggerFactory>()?.CreateLogger("Mosaik.Hosting") ?? NullLogger.Instance;

        /// <summary>How long services may take to stop; it may be infinite.</summary>
        public TimeSpan ShutdownTimeout => (provider.GetService<IOptions<HostOptions>>()?.Value ?? new HostOptions()).ShutdownTimeout;

        /// <summary>
        /// Returns how long running handlers may continue. They get only part of the shutdown timeout, because the rest is needed to cancel them,
        /// return their work, and leave the cluster.
        /// </summary>
        public TimeSpan GetDrainTimeout(TimeSpan? configured)
        {
            var shutdownTimeout = provider.ShutdownTimeout;
            var isUnlimited = shutdownTimeout == Timeout.InfiniteTimeSpan;
            OptionCheck.Require(
                isUnlimited || configured is null || configured <= shutdownTimeout * 0.7,
                "DrainTimeout", "must be at most 70% of HostOptions.ShutdownTimeout. Raise that timeout too");
            return configured ?? (isUnlimited ? TimeSpan.FromSeconds(15) : shutdownTimeout / 2);
        }

        /// <summary>
        /// Resolves the node for an integration. If the node is not registered, throws an exception that mentions
        /// <paramref name="method"/>, the integration's registration method.
        /// </summary>
        public Network RequireNode(string method, string? key = null)
        {
            var node = key is null ? provider.GetService<Network>() : provider.GetKeyedService<Network>(key);
            return node ?? throw new InvalidOperationException(key is null
                ? $"{method} requires a Mosaik node. Call services.AddMosaik(\"network name\") before or after it."
                : $"The NodeKey of {method} does not match a registered node. Call services.AddKeyedMosaik(\"{key}\").");
        }
    }
}

/// <summary>Overrides the name of the process's entry assembly, for tests.</summary>
internal sealed record EntryAssembly(string Name);

/// <summary>Resolves a service when the host starts, so that the service joins the network before its first use.</summary>
internal sealed class EagerActivator<TService>(IServiceProvider provider, object? key = null) : IHostedService
    where TService : notnull
{
    public Task StartAsync(CancellationToken cancellationToken)
    {
        _ = key is null ? provider.GetRequiredService<TService>() : provider.GetRequiredKeyedService<TService>(key);
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
