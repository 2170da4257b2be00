using System.Globalization;
using Aspire.Hosting.ApplicationModel;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik;
using Mosaik.Aspire;
using Mosaik.Aspire.Driver;

// Where every AppHost already looks.
#pragma warning disable IDE0130
namespace Aspire.Hosting;
#pragma warning restore IDE0130

/// <summary>Adds Mosaik networks to an Aspire application.</summary>
public static partial class MosaikAspireExtensions
{
    /// <summary>The UDP port of published members.</summary>
    private const string Port = "7001";

    /// <summary>Adds a network, which projects join with <see cref="WithReference"/>.</summary>
    /// <param name="builder">The application.</param>
    /// <param name="name">Of the resource and of the network.</param>
    /// <param name="replicas">How many replicas vote (<c>Mosaik:Replicas</c>); null = left to the settings of each project.</param>
    /// <param name="key">The key of the network; null = the secret parameter <c>NAME-key</c>, which is generated.</param>
    /// <returns>The network.</returns>
    public static IResourceBuilder<MosaikResource> AddMosaik(
        this IDistributedApplicationBuilder builder, [ResourceName] string name, int? replicas = null, IResourceBuilder<ParameterResource>? key = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentOutOfRangeException.ThrowIfLessThan(replicas ?? 1, 1, nameof(replicas));
        key ??= builder.AddParameter($"{name}-key", new GenerateParameterDefault { MinLength = 32, Special = false }, secret: true, persist: true);
        var resource = new MosaikResource(name, key.Resource, replicas);
        if (builder.ExecutionContext.IsRunMode)
            builder.Services.AddSingleton<IHostedService>(provider => ActivatorUtilities.CreateInstance<ContactService>(provider, resource));
        else
            builder.Eventing.Subscribe<BeforeStartEvent>((start, _) => WarnOfTargetsAsync(start, resource));
        return builder.AddResource(resource).ExcludeFromManifest().WithInitialState(
            new CustomResourceSnapshot { ResourceType = "Mosaik", State = KnownResourceStates.Starting, Properties = [] });
    }

    /// <summary>
    /// Says where members find each other once they are published, if not at their own names as with Compose: in Kubernetes that is a headless
    /// service.
    /// </summary>
    /// <param name="network">The network.</param>
    /// <param name="peers">As in <c>Mosaik:Peers</c>: <c>dns:shop-nodes:7001</c>.</param>
    /// <returns>The network.</returns>
    /// <exception cref="Mosaik.Networking.MosaikConfigurationException">One of them has another form.</exception>
    public static IResourceBuilder<MosaikResource> WithPublishedPeers(this IResourceBuilder<MosaikResource> network, params string[] peers)
    {
        ArgumentNullException.ThrowIfNull(network);
        new NetworkOptions { Peers = peers }.Validate();
        network.Resource.PublishedPeers = [.. peers];
        return network;
    }

    /// <summary>Makes all replicas of a resource nodes of a network: they get its name, its key, a port and a first contact.</summary>
    /// <param name="builder">A project or an executable. Containers can be published, but do not reach an AppHost that runs them.</param>
    /// <param name="network">The network.</param>
    /// <typeparam name="T">The kind of resource.</typeparam>
    /// <returns>The resource.</returns>
    /// <exception cref="InvalidOperationException">It has a network already, or it is a container that the AppHost would run.</exception>
    public static IResourceBuilder<T> WithReference<T>(this IResourceBuilder<T> builder, IResourceBuilder<MosaikResource> network)
        where T : IResourceWithEnvironment
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(network);
        var (member, resource) = (builder.Resource, network.Resource);
        if (builder.ApplicationBuilder.Resources.OfType<MosaikResource>().FirstOrDefault(other => other.Members.Contains(member)) is { } joined)
            throw new InvalidOperationException($"\"{member.Name}\" is in the network \"{joined.Name}\" already. Set further ones with WithEnvironment.");
        if (builder.ApplicationBuilder.ExecutionContext.IsRunMode && member.IsContainer())
        {
            throw new InvalidOperationException(
                $"\"{member.Name}\" is a container, which cannot reach the nodes that the AppHost runs on loopback. Add it as a project or an executable.");
        }

        resource.Members.Add(member);
        return builder.WithReferenceRelationship(resource).WithEnvironment(context => SetAsync(context, resource));
    }

    private static Task WarnOfTargetsAsync(BeforeStartEvent start, MosaikResource network)
    {
        var logger = start.Services.GetRequiredService<ILoggerFactory>().CreateLogger("Mosaik.Aspire");
        foreach (var warning in PublishTargets.WarningsOf(network, start.Model.Resources))
            LogTarget(logger, network.Name, warning);
        return Task.CompletedTask;
    }

    [LoggerMessage(7206, LogLevel.Warning, "The Mosaik network \"{Network}\" may not work where it is published: {Problem}")]
    private static partial void LogTarget(ILogger logger, string network, string problem);

    private static async Task SetAsync(EnvironmentCallbackContext context, MosaikResource network)
    {
        var (variables, isPublished) = (context.EnvironmentVariables, context.ExecutionContext.IsPublishMode);
        variables["Mosaik__Network"] = network.Name;
        variables["Mosaik__Key"] = network.Key;
        if (network.Replicas is { } replicas)
            variables["Mosaik__Replicas"] = replicas.ToString(CultureInfo.InvariantCulture);
        variables["Mosaik__Listen"] = isPublished ? $"0.0.0.0:{Port}" : "127.0.0.1:0";
        variables["Mosaik__Peers"] = isPublished
            ? string.Join(',', network.PublishedPeers ?? network.Members.Select(static member => $"dns:{member.Name.ToLowerInvariant()}:{Port}"))
            : await network.Contact.AddressAsync(context.CancellationToken).ConfigureAwait(false);
    }
}
