using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Mosaik.Groups;
using Mosaik.Hosting.Driver.Presets;
using Mosaik.Orleans;
using Mosaik.Orleans.Driver;
using Orleans.Messaging;

// Orleans applications already import this namespace.
#pragma warning disable IDE0130
namespace Orleans.Hosting;
#pragma warning restore IDE0130

/// <summary>
/// Configures Orleans clustering without a database. These methods require the setting <c>Mosaik:Replicas</c> and a call to
/// <c>services.AddMosaik("name")</c>. The order of the calls does not matter.
/// </summary>
public static class MosaikClusteringExtensions
{
    /// <summary>
    /// Configures the silos to replicate the membership table among themselves. Each combination of <c>ServiceId</c>
    /// and <c>ClusterId</c> has its own table.
    /// </summary>
    /// <param name="silo">The silo builder.</param>
    /// <param name="configure">Changes the clustering options. Null keeps the defaults.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static ISiloBuilder UseMosaikClustering(this ISiloBuilder silo, Action<MosaikClusteringOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(silo);
        AddTable(silo.Services, GroupRole.Voter, configure).AddSingleton<IMembershipTable, MembershipTable>();
        return silo;
    }

    /// <summary>
    /// Configures the client to find gateways in the silos' membership table. The client keeps a local copy of the
    /// table.
    /// </summary>
    /// <param name="client">The client builder.</param>
    /// <param name="configure">Changes the clustering options. Null keeps the defaults.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static IClientBuilder UseMosaikClustering(this IClientBuilder client, Action<MosaikClusteringOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        AddTable(client.Services, GroupRole.Learner, configure).AddSingleton<IGatewayListProvider, GatewayList>();
        return client;
    }

    private static IServiceCollection AddTable(IServiceCollection services, GroupRole role, Action<MosaikClusteringOptions>? configure)
    {
        if (configure is not null)
            services.Configure(configure);

        // A silo joins the table's group only after its node has started. GroupInUse tells the host about that group in advance.
        if (role == GroupRole.Voter)
            services.AddSingleton(static provider => new GroupInUse(provider.GetRequiredService<IOptions<MosaikClusteringOptions>>().Value.NodeKey));
        services.TryAddSingleton(provider => MembershipGroup.Create(provider, role));
        return services;
    }
}
