using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Orleans.Driver;
using Orleans;
using Orleans.Hosting;
using Orleans.Providers;
using Orleans.Storage;

[assembly: RegisterProvider("Mosaik", "GrainStorage", "Silo", typeof(StorageProviderBuilder))]
[assembly: RegisterProvider("Mosaik", "Reminders", "Silo", typeof(RemindersProviderBuilder))]

namespace Mosaik.Orleans.Driver;

/// <summary>Adds grain storage when the setting <c>Orleans:GrainStorage:NAME:ProviderType</c> is <c>Mosaik</c>.</summary>
internal sealed class StorageProviderBuilder : IProviderBuilder<ISiloBuilder>
{
    public static ProviderSettings Read(IConfigurationSection section, MosaikTableOptions options, string provider, params string[] moreKeys)
    {
        var settings = new ProviderSettings(section, provider, ["Timeout", "IsStored", "AllowBootstrap", "AffectsReadiness", "NodeKey", .. moreKeys]);
        options.Timeout = settings.Duration("Timeout") ?? options.Timeout;
        options.IsStored = settings.Switch("IsStored") ?? options.IsStored;
        options.AllowBootstrap = settings.Switch("AllowBootstrap") ?? options.AllowBootstrap;
        options.AffectsReadiness = settings.Switch("AffectsReadiness") ?? options.AffectsReadiness;
        options.NodeKey = settings.Text("NodeKey") ?? options.NodeKey;
        return settings;
    }

    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
    {
        name ??= ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME;
        builder.AddMosaikGrainStorage(name).Services.AddOptions<MosaikStorageOptions>(name).Configure<IServiceProvider>((options, services) =>
        {
            if (Read(configurationSection, options, "grain storage", "SerializerKey").Text("SerializerKey") is { } key)
                options.GrainStorageSerializer = services.GetRequiredKeyedService<IGrainStorageSerializer>(key);
        });
    }
}

/// <summary>Enables reminders when the setting <c>Orleans:Reminders:ProviderType</c> is <c>Mosaik</c>.</summary>
internal sealed class RemindersProviderBuilder : IProviderBuilder<ISiloBuilder>
{
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
        builder.UseMosaikReminders(options => StorageProviderBuilder.Read(configurationSection, options, "reminders"));
}
