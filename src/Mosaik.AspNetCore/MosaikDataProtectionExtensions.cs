using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.KeyManagement.Internal;
using Mosaik.AspNetCore;
using Mosaik.AspNetCore.Keys;
using Mosaik.Collections;
using Mosaik.Hosting.Driver;

// Applications that register services already import this namespace.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>
/// Shares Data Protection keys, so that every server can read the same cookies, sessions and antiforgery tokens.
/// </summary>
public static class MosaikDataProtectionExtensions
{
    /// <summary>
    /// Stores the Data Protection keys in a replicated map that is persisted on all servers. This requires a call to
    /// <c>services.AddMosaik("name")</c>, in any order, and the setting <c>Mosaik:DataDirectory</c>. Without
    /// persistence, a restart of all servers would sign out all users.
    /// </summary>
    /// <remarks>
    /// <para>
    /// The keys are secrets, so the host fails to start unless they are protected by <c>Mosaik:Key</c>, by a secret or
    /// tickets on the map, or by one of the <c>ProtectKeysWith…</c> methods.
    /// </para>
    /// <para>
    /// Servers that start together agree on a single initial key. Adding or revoking a key takes effect on all servers
    /// immediately. The health check <c>mosaik-keys</c>, tagged <c>ready</c>, reports the readiness of the map.
    /// </para>
    /// </remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddMosaik("shop");
    /// builder.Services.AddDataProtection().SetApplicationName("shop").PersistKeysToMosaik();
    /// </code>
    /// </example>
    /// <param name="protection">The builder that <c>AddDataProtection</c> returns.</param>
    /// <param name="name">The name of the map.</param>
    /// <param name="configure">
    /// Changes the options read from <c>Mosaik:Collections:NAME</c>. Null leaves them unchanged.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    public static IDataProtectionBuilder PersistKeysToMosaik(
        this IDataProtectionBuilder protection, string name = "data-protection", Func<CollectionOptions, CollectionOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(protection);
        ArgumentException.ThrowIfNullOrEmpty(name);
        var services = protection.Services;
        services.Decorate<IKeyManager, ReloadingKeyManager>(
            nameof(PersistKeysToMosaik), static (provider, inner) => new ReloadingKeyManager(inner, provider.GetRequiredService<KeyRepository>()));
        services.AddSingleton(new CollectionInUse(name)); // prevents a warning that the map's configuration section is unused
        services.AddSingleton(provider => new KeyRepository(provider, name, configure));
        services.AddOptions<KeyManagementOptions>().Configure<KeyRepository>(static (options, keys) =>
        {
            keys.PreviousRepository = options.XmlRepository; // for ImportExistingKeys
            options.XmlRepository = keys;
        });

        // The built-in provider keeps returning the old key ring, including revoked keys, while it refreshes. CurrentKeyRing therefore
        // creates a new built-in provider after each key change, through a keyed transient registration.
        var builtInDescriptor = services.LastOrDefault(static s => s.ServiceType == typeof(IKeyRingProvider) && !s.IsKeyedService);
        if (builtInDescriptor is { ImplementationType: { } providerType })
        {
            services.Remove(builtInDescriptor);
            services.AddKeyedTransient(typeof(IKeyRingProvider), typeof(CurrentKeyRing), providerType);
            services.AddSingleton<IKeyRingProvider>(static provider => new CurrentKeyRing(
                () => provider.GetRequiredKeyedService<IKeyRingProvider>(typeof(CurrentKeyRing)), provider.GetRequiredService<KeyRepository>()));
        }

        services.AddHostedService(static provider => provider.GetRequiredService<KeyRepository>());
        services.AddHealthChecks().Add(NodeHealthCheck.CreateComponentCheck("mosaik-keys", "map", name));
        return protection;
    }

    /// <summary>
    /// Migrates the keys of the repository that the application has used so far, so that no user is signed out. Keep the
    /// call that configures that repository, such as <c>PersistKeysToStackExchangeRedis</c>, and add
    /// <see cref="PersistKeysToMosaik"/> and this method.
    /// </summary>
    /// <remarks>
    /// Keys and revocations are read from both repositories and copied into the map. New keys and revocations are written to both
    /// repositories, so rolling updates and rollbacks are safe. Remove this call and the previous repository in a later release. Until
    /// then, keys cannot be deleted.
    /// </remarks>
    /// <param name="protection">The builder that <c>AddDataProtection</c> returns.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static IDataProtectionBuilder ImportExistingKeys(this IDataProtectionBuilder protection)
    {
        ArgumentNullException.ThrowIfNull(protection);
        protection.Services.AddOptions<KeyManagementOptions>().PostConfigure<IServiceProvider>(static (options, provider) =>
        {
            var keys = provider.GetService<KeyRepository>() ?? throw new InvalidOperationException("ImportExistingKeys requires a call to PersistKeysToMosaik.");

            // The previous repository may have been configured before or after PersistKeysToMosaik.
            var previousRepository = (options.XmlRepository == keys ? keys.PreviousRepository : options.XmlRepository) ?? throw new InvalidOperationException(
                "ImportExistingKeys found no previous key repository. Keep the call that configures it, such as PersistKeysToFileSystem.");
            options.XmlRepository = previousRepository as MigratingKeyRepository ?? new MigratingKeyRepository(previousRepository, keys, provider.Logger);
        }).ValidateOnStart();
        return protection;
    }
}
