using Microsoft.Extensions.DependencyInjection;
using Mosaik.Orleans;
using Mosaik.Orleans.Driver;
using Orleans.Providers;
using Orleans.Runtime.Hosting;

// Orleans applications already import this namespace.
#pragma warning disable IDE0130
namespace Orleans.Hosting;
#pragma warning restore IDE0130

/// <summary>
/// Configures Orleans grain storage and reminders without a database. These methods require the settings <c>Mosaik:Replicas</c> and
/// <c>Mosaik:DataDirectory</c>, and a call to <c>services.AddMosaik("name")</c>. The order of the calls does not matter.
/// </summary>
public static class MosaikStorageExtensions
{
    /// <summary>Adds a grain storage provider whose state the silos replicate among themselves. Every silo holds all of that state in memory.</summary>
    /// <param name="silo">The silo builder.</param>
    /// <param name="name">The name of the provider. Each combination of <c>ServiceId</c> and name has its own table.</param>
    /// <param name="configure">Changes the options. Null keeps the defaults.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static ISiloBuilder AddMosaikGrainStorage(this ISiloBuilder silo, string name, Action<MosaikStorageOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(silo);
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (configure is not null)
            silo.Services.Configure(name, configure);
        silo.Services.AddGrainStorage(name, static (services, name) => new GrainStorage(services, name));
        return silo;
    }

    /// <summary>Adds the default grain storage provider, whose state the silos replicate among themselves.</summary>
    /// <inheritdoc cref="AddMosaikGrainStorage"/>
    public static ISiloBuilder AddMosaikGrainStorageAsDefault(this ISiloBuilder silo, Action<MosaikStorageOptions>? configure = null) =>
        silo.AddMosaikGrainStorage(ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME, configure);

    /// <summary>Enables reminders, and stores them in a table that the silos replicate among themselves. Each <c>ServiceId</c> has its own table.</summary>
    /// <inheritdoc cref="AddMosaikGrainStorage"/>
    public static ISiloBuilder UseMosaikReminders(this ISiloBuilder silo, Action<MosaikTableOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(silo);
        if (configure is not null)
            silo.Services.Configure(configure);
        silo.AddReminders().Services.AddSingleton<IReminderTable>(static services => new ReminderTable(services));
        return silo;
    }
}
