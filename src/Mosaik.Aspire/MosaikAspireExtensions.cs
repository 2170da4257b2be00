using System.Globalization;
using Aspire.Hosting.ApplicationModel;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik;
using Mosaik.Aspire;
using Mosaik.Aspire.Driver;

// AppHost projects already import this namespace.
#pragma warning disable IDE0130
namespace Aspire.Hosting;
#pragma warning restore IDE0130

/// <summary>Adds Mosaik networks to an Aspire application.</summary>
public static partial class MosaikAspireExtensions
{
    /// <summary>The UDP port on which nodes listen in a published deployment.</summary>
    private const string Port = "7001";

    /// <summary>Adds a Mosaik network to the application. Projects join it with <see cref="WithReference"/>.</summary>
    /// <param name="builder">The application builder.</param>
    /// <param name="name">The name of both the resource and the network.</param>
    /// <param name="replicas">
    /// The number of voting replicas (<c>Mosaik:Replicas</c>). Null leaves it to each project's configuration.
    /// </param>
    /// <param name="key">The network key. Null generates a secret parameter named <c>NAME-key</c>.</param>
    /// <returns>A builder for the network resource.</returns>
    public static IResourceBuilder<MosaikResource> AddMosaik(
        this IDistributedApplicationBuilder builder, [ResourceName] string name, int? replicas = null, IResourceBuilder<ParameterResource>? key = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentOutOfRangeException.ThrowIfLessThan(replicas ?? 1, 1, nameof(replicas));
        key ??= builder.AddParameter($"{name}-key", new GenerateParameterDefault { MinLength = 32, Special = false }, secret: true, persist: true);
        var resource = new MosaikResource(name, key.Resource, replicas);
        if (builder.ExecutionContext.IsRunMode)
            builder.Services.AddSingleton<IHostedService>(provider => ActivatorUtilities.CreateInstance<SeedNodeService>(provider, resource));
        else
            builder.Eventing.Subscribe<BeforeStartEvent>((startEvent, _) => LogTargetWarningsAsync(startEvent, resource));
        return builder.AddResource(resource).ExcludeFromManifest().WithInitialState(
            new CustomResourceSnapshot { ResourceType = "Mosaik", State = KnownResourceStates.Starting, Properties = [] });
    }

    /// <summary>
    /// Sets the addresses at which the nodes find each other in a published deployment. By default they use their
    /// resource names, which works with Docker Compose. In Kubernetes, specify a headless Service.
    /// </summary>
    /// <param name="network">The network.</param>
    /// <param name="peers">Addresses in the format of <c>Mosaik:Peers</c>, such as <c>dns:shop-nodes:7001</c>.</param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="Mosaik.Networking.MosaikConfigurationException">An address has an invalid format.</exception>
    public static IResourceBuilder<MosaikResource> WithPublishedPeers(this IResourceBuilder<MosaikResource> network, params string[] peers)
    {
        ArgumentNullException.ThrowIfNull(network);
        new NetworkOptions { Peers = peers }.Validate();
        network.Resource.PublishedPeers = [.. peers];
        return network;
    }

    /// <summary>
    /// Joins all replicas of a resource to a network. Each replica receives the network name, the network key, a port
    /// and the address of a seed node.
    /// </summary>
    /// <param name="builder">
    /// A project or an executable. A container can be published, but cannot reach the network when the AppHost runs it
    /// locally.
    /// </param>
    /// <param name="network">The network.</param>
    /// <typeparam name="T">The kind of resource.</typeparam>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="InvalidOperationException">
    /// The resource already references a network, or it is a container that the AppHost would run locally.
    /// </exception>
    public static IResourceBuilder<T> WithReference<T>(this IResourceBuilder<T> builder, IResourceBuilder<MosaikResource> network)
        where T : IResourceWithEnvironment
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(network);
        var (member, resource) = (builder.Resource, network.Resource);
        if (builder.ApplicationBuilder.Resources.OfType<MosaikResource>().FirstOrDefault(other => other.Members.Contains(member)) is { } existingNetwork)
            throw new InvalidOperationException(
                $"\"{member.Name}\" already references the network \"{existingNetwork.Name}\". "
                + "Configure additional networks with WithEnvironment.");
        if (builder.ApplicationBuilder.ExecutionContext.IsRunMode && member.IsContainer())
        {
            throw new InvalidOperationException(
                $"\"{member.Name}\" is a container, which cannot reach the nodes that the AppHost runs on loopback. Add it as a project or an executable.");
        }

        resource.Members.Add(member);
        return builder.WithReferenceRelationship(resource).WithEnvironment(context => SetEnvironmentAsync(context, resource));
    }

    private static Task LogTargetWarningsAsync(BeforeStartEvent startEvent, MosaikResource network)
    {
        var logger = startEvent.Services.GetRequiredService<ILoggerFactory>().CreateLogger("Mosaik.Aspire");
        foreach (var warning in PublishTargets.GetWarnings(network, startEvent.Model.Resources))
            LogTargetWarning(logger, network.Name, warning);
        return Task.CompletedTask;
    }

    [LoggerMessage(7206, LogLevel.Warning, "The Mosaik network \"{Network}\" may not work in the deployment target: {Problem}", EventName = "LogTarget")]
    private static partial void LogTargetWarning(ILogger logger, string network, string problem);

    private static async Task SetEnvironmentAsync(EnvironmentCallbackContext context, MosaikResource network)
    {
        var (variables, isPublished) = (context.EnvironmentVariables, context.ExecutionContext.IsPublishMode);
        variables["Mosaik__Network"] = network.Name;
        variables["Mosaik__Key"] = network.Key;
        if (network.Replicas is { } replicas)
            variables["Mosaik__Replicas"] = replicas.ToString(CultureInfo.InvariantCulture);
        variables["Mosaik__Listen"] = isPublished ? $"0.0.0.0:{Port}" : "127.0.0.1:0";
        variables["Mosaik__Peers"] = isPublished
            ? string.Join(',', network.PublishedPeers ?? network.Members.Select(static member => $"dns:{member.Name.ToLowerInvariant()}:{Port}"))
            : await network.SeedNode.GetAddressAsync(context.CancellationToken).ConfigureAwait(false);
    }
}
