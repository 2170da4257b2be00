using System.Globalization;
using System.Text;
using System.Text.Unicode;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Primitives;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Mosaik.Orleans.Driver;

/// <summary>Helpers that the providers share: resolving the node, opening tables, and converting keys, ETags and errors.</summary>
internal static class SiloTables
{
    public static Network NodeOf(IServiceProvider services, string? key, string method, string options) =>
        (key is null ? services.GetService<Network>() : services.GetKeyedService<Network>(key))
        ?? throw new InvalidOperationException(key is null
            ? $"{method}() requires a Mosaik node. Call builder.Services.AddMosaik(\"network name\")."
            : $"{options}.NodeKey does not match a registered node. Call builder.Services.AddKeyedMosaik(\"{key}\").");

    /// <summary>Opens a table without waiting for it, so that a rolling update can add a provider.</summary>
    public static Table<TKey, TValue> Open<TKey, TValue>(IServiceProvider services, string name, MosaikTableOptions options, string method)
        where TKey : notnull
    {
        var (owner, service) = (options.GetType().Name, services.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId);
        var network = NodeOf(services, options.NodeKey, method, owner);
        if (options.Timeout <= TimeSpan.Zero || options.Timeout > TimeSpan.FromDays(1))
            throw new MosaikConfigurationException($"{owner}.{nameof(options.Timeout)}", "must be greater than zero and at most one day");
        try
        {
            return network.Collections.Table<TKey, TValue>($"orleans/{Uri.EscapeDataString(service)}/{name}", new CollectionOptions
            {
                Safety = options.Safety ?? network.Groups.DefaultSafety,
                Format = DatumFormat.Postcard,
                WriteTimeout = options.Timeout,
                IsStored = options.IsStored,
                AllowBootstrap = options.AllowBootstrap,
                AffectsReadiness = options.AffectsReadiness,

                // When all silos stop together, the grains of the slowest still write their state as they deactivate.
                QuorumHoldTime = options.Timeout,
            });
        }
        catch (MosaikConfigurationException error) when (error.Property == nameof(options.IsStored))
        {
            throw new MosaikConfigurationException(
                "Mosaik:DataDirectory", $"must be set for {method}(), or the data would be lost when all silos stop. To accept that, set {owner}.IsStored to false");
        }
    }

    /// <summary>A part of a grain id as text. Bytes that are not text are written in hexadecimal after a NUL, so that no two ids share a key.</summary>
    public static string TextOf(ReadOnlySpan<byte> id) => Utf8.IsValid(id) && id is not [0, ..] ? Encoding.UTF8.GetString(id) : $"\0{Convert.ToHexString(id)}";

    public static IdSpan IdOf(string text) => text.Length == 0 ? default : new(text[0] == '\0' ? Convert.FromHexString(text.AsSpan(1)) : Encoding.UTF8.GetBytes(text));

    /// <summary>Converts an ETag to a revision. A null or empty ETag stands for a missing row, and a foreign ETag matches no row.</summary>
    public static Revision RevisionOf(string? eTag) => new(
        string.IsNullOrEmpty(eTag) ? 0 : ulong.TryParse(eTag, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number > 0 ? number : ulong.MaxValue);

    /// <summary>Orleans cannot serialize this library's exceptions, not even as inner exceptions, so a remote caller would never see them.</summary>
    public static async Task<T> ForOrleansAsync<T>(this ValueTask<T> call)
    {
        try
        {
            return await call.ConfigureAwait(false);
        }
        catch (MosaikException error)
        {
            throw new OrleansException(error.Message);
        }
    }
}
