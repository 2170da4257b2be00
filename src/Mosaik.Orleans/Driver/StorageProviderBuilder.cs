using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Networking;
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
    public static void Read(IConfigurationSection section, MosaikTableOptions options, params string[] additionalKeys) =>
        (options.BaseReplicationOptions, options.Timeout, options.NodeKey) =
            ProviderSettings.Read(section, options.BaseReplicationOptions, options.Timeout, options.NodeKey, additionalKeys);

    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
    {
        name ??= ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME;
        builder.AddMosaikGrainStorage(name).Services.AddOptions<MosaikStorageOptions>(name).Configure<IServiceProvider>((options, services) =>
        {
            Read(configurationSection, options, "SerializerKey");
            if (configurationSection["SerializerKey"] is [_, ..] key)
                options.GrainStorageSerializer = services.GetRequiredKeyedService<IGrainStorageSerializer>(key);
        });
    }
}

/// <summary>Enables reminders when the setting <c>Orleans:Reminders:ProviderType</c> is <c>Mosaik</c>.</summary>
internal sealed class RemindersProviderBuilder : IProviderBuilder<ISiloBuilder>
{
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
        builder.UseMosaikReminders(options =>
        {
            const string ResumeKey = nameof(options.ResumeCopiedReminders);
            StorageProviderBuilder.Read(configurationSection, options, ResumeKey);
            if (configurationSection[ResumeKey] is [_, ..] text)
            {
                options.ResumeCopiedReminders = bool.TryParse(text, out var value)
                    ? value
                    : throw new MosaikConfigurationException($"{configurationSection.Path}:{ResumeKey}", "must be true or false");
            }
        });
}
