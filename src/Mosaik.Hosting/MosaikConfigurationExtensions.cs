using Microsoft.Extensions.Configuration;
using Mosaik.Collections;
using Mosaik.Hosting.Driver;

// Where every program that has services to add already looks.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>Settings and feature flags that change on all servers while they run.</summary>
public static class MosaikConfigurationExtensions
{
    /// <summary>
    /// Adds the entries of a map of strings to the configuration, with keys such as <c>Checkout:IsNew</c>, and reloads it with each change. It
    /// needs <c>services.AddMosaik("name")</c>, before or after.
    /// </summary>
    /// <remarks>
    /// The host starts with the values of its other sources, and is not ready until it has applied those of the map. Keys below <c>Mosaik</c> are left
    /// out. The map is changed by <c>mosaik map set</c>, or by a program that adds it with <c>AddMap&lt;string, string&gt;</c>.
    /// </remarks>
    /// <example>
    /// <code>
    /// builder.Configuration.AddMosaik();
    /// builder.Services.AddMosaik("shop");
    /// builder.Services.Configure&lt;Checkout&gt;(builder.Configuration.GetSection("Checkout"));
    /// </code>
    /// </example>
    /// <param name="configuration">The host's configuration. Sources that are added later win over this one.</param>
    /// <param name="name">The name of the map.</param>
    /// <param name="configure">Changes the options that the settings <c>Mosaik:Collections:NAME</c> gave; null = nothing.</param>
    /// <returns>The same configuration.</returns>
    public static IConfigurationBuilder AddMosaik(
        this IConfigurationBuilder configuration, string name = "settings", Func<CollectionOptions, CollectionOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(configuration);
        ArgumentException.ThrowIfNullOrEmpty(name);
        return configuration.Add(new LiveSettings(name, configure));
    }
}
