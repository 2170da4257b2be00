using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Mosaik.AspNetCore;
using Mosaik.AspNetCore.Keys;
using Mosaik.Collections;
using Mosaik.Hosting.Driver;

// Where every program that has services to add already looks.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>Cookies, sessions and antiforgery tokens that every server reads.</summary>
public static class MosaikDataProtectionExtensions
{
    /// <summary>
    /// Keeps the keys of Data Protection in a map on the disks of all servers. It needs <c>services.AddMosaik("name")</c>, before or after,
    /// and <c>Mosaik:DataDirectory</c>: otherwise a restart of all servers would log everybody out.
    /// </summary>
    /// <remarks>
    /// <para>Keys are secrets, so the host does not start without <c>Mosaik:Key</c>, a secret or tickets of the map, or one of the methods
    /// <c>ProtectKeysWith…</c>.</para>
    /// <para>Servers that start together agree on one first key. A key that is added or revoked counts on all servers at once. The health
    /// check <c>mosaik-keys</c>, with the tag <c>ready</c>, reports the readiness of the map.</para>
    /// </remarks>
    /// <example>
    /// <code>
    /// builder.Services.AddMosaik("shop");
    /// builder.Services.AddDataProtection().SetApplicationName("shop").PersistKeysToMosaik();
    /// </code>
    /// </example>
    /// <param name="protection">What <c>AddDataProtection</c> returns.</param>
    /// <param name="name">The name of the map.</param>
    /// <param name="configure">Changes the options that the settings <c>Mosaik:Collections:NAME</c> gave; null = nothing.</param>
    /// <returns>The same builder.</returns>
    public static IDataProtectionBuilder PersistKeysToMosaik(
        this IDataProtectionBuilder protection, string name = "data-protection", Func<CollectionOptions, CollectionOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(protection);
        ArgumentException.ThrowIfNullOrEmpty(name);
        var services = protection.Services;
        services.Decorate<IKeyManager, FollowingKeyManager>(
            nameof(PersistKeysToMosaik), static (provider, inner) => new FollowingKeyManager(inner, provider.GetRequiredService<KeyRepository>()));
        services.AddSingleton(new CollectionInUse(name));
        services.AddSingleton(provider => new KeyRepository(provider, name, configure));
        services.AddOptions<KeyManagementOptions>().Configure<KeyRepository>(static (options, keys) => options.XmlRepository = keys);
        services.AddHostedService(static provider => provider.GetRequiredService<KeyRepository>());
        services.AddHealthChecks().Add(NodeHealth.OfPart("mosaik-keys", "map", name));
        return protection;
    }
}
