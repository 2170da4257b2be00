using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Mosaik.Groups;
using Mosaik.Orleans;
using Mosaik.Orleans.Driver;
using Orleans.Messaging;

// Where every program with Orleans already looks.
#pragma warning disable IDE0130
namespace Orleans.Hosting;
#pragma warning restore IDE0130

/// <summary>Clustering without a database. It needs <c>services.AddMosaik("name")</c>, before or after, and the setting <c>Mosaik:Replicas</c>.</summary>
public static class MosaikClusteringExtensions
{
    /// <summary>The silos keep their table of members themselves, one for each <c>ServiceId</c> and <c>ClusterId</c>.</summary>
    /// <param name="silo">The silo.</param>
    /// <param name="configure">Changes the options; null = nothing.</param>
    /// <returns>The same builder.</returns>
    public static ISiloBuilder UseMosaikClustering(this ISiloBuilder silo, Action<MosaikClusteringOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(silo);
        AddTable(silo.Services, GroupRole.Voter, configure).AddSingleton<IMembershipTable, MembershipTable>();
        return silo;
    }

    /// <summary>The client finds the gateways in that table, of which it keeps a copy.</summary>
    /// <param name="client">The client.</param>
    /// <param name="configure">Changes the options; null = nothing.</param>
    /// <returns>The same builder.</returns>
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
        services.TryAddSingleton(provider => TableGroup.Of(provider, role));
        return services;
    }
}
