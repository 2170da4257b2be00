using Microsoft.Extensions.Configuration;
using Mosaik.Collections;
using Mosaik.Hosting.Driver;

// The namespace deliberately differs from the folder, so that applications need no additional using directive.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>
/// Adds a configuration source for settings and feature flags that change on all servers at run time.
/// </summary>
public static class MosaikConfigurationExtensions
{
    /// <summary>
    /// Adds a replicated string map as a configuration source, with keys such as <c>Checkout:IsNew</c>. The configuration reloads on every
    /// change. You must also call <c>services.AddMosaik("name")</c>, either before or after this method.
    /// </summary>
    /// <remarks>
    /// The host starts with the values from its other sources, and does not report ready until it has applied the map's
    /// values. Keys in the <c>Mosaik</c> section are ignored. Change the map with <c>mosaik map set</c>, or from an
    /// application that registers it with <c>AddMap&lt;string, string&gt;</c>.
    /// </remarks>
    /// <example>
    /// <code>
    /// builder.Configuration.AddMosaik();
    /// builder.Services.AddMosaik("shop");
    /// builder.Services.Configure&lt;Checkout&gt;(builder.Configuration.GetSection("Checkout"));
    /// </code>
    /// </example>
    /// <param name="configuration">The configuration builder. Sources that are added later override this one.</param>
    /// <param name="name">The name of the map.</param>
    /// <param name="configure">
    /// Changes the options read from <c>Mosaik:Collections:NAME</c>. Null leaves them unchanged.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    public static IConfigurationBuilder AddMosaik(
        this IConfigurationBuilder configuration, string name = "settings", Func<CollectionOptions, CollectionOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(configuration);
        ArgumentException.ThrowIfNullOrEmpty(name);
        return configuration.Add(new LiveSettings(name, configure));
    }
}
