using System.Globalization;
using System.Text;
using System.Text.Unicode;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Mosaik.Collections;
using Mosaik.Hosting.Driver;
using Mosaik.Networking;
using Mosaik.Primitives;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Mosaik.Orleans.Driver;

/// <summary>Helpers for the Orleans providers that keep their data in replicated Mosaik tables. A row's revision serves as its ETag.</summary>
internal static class SiloTables
{
    /// <summary>Opens a table without waiting for it to come online, so that a provider can be added in a rolling update.</summary>
    public static Table<TKey, TValue> Open<TKey, TValue>(IServiceProvider services, string name, MosaikTableOptions options, string registrationMethod)
        where TKey : notnull
    {
        var optionsName = options.GetType().Name;
        var serviceId = services.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId;
        var replication = options.Replication?.Invoke(options.BaseReplicationOptions) ?? options.BaseReplicationOptions;
        replication = replication.WithQuorumHold(options.Timeout, optionsName); // a stopping silo stays this long to preserve the quorum
        try
        {
            return services.RequireNode($"{registrationMethod}()", options.NodeKey).Collections.Table<TKey, TValue>(
                $"orleans/{Uri.EscapeDataString(serviceId)}/{name}",
                new CollectionOptions(replication) { Format = DatumFormat.Postcard, WriteTimeout = options.Timeout });
        }
        catch (MosaikConfigurationException error) when (error.Property == nameof(options.IsStored))
        {
            throw new MosaikConfigurationException(
                "Mosaik:DataDirectory",
                $"must be set for {registrationMethod}(), or the data would be lost when all silos stop. "
                + $"To accept that, set {optionsName}.IsStored to false");
        }
    }

    /// <summary>
    /// Converts the type or key of a grain id to a string. Input that is not valid UTF-8 or starts with NUL is encoded as NUL followed by
    /// hexadecimal digits, so that different ids never produce the same string.
    /// </summary>
    public static string FormatId(ReadOnlySpan<byte> id) =>
        Utf8.IsValid(id) && id is not [0, ..] ? Encoding.UTF8.GetString(id) : $"\0{Convert.ToHexString(id)}";

    public static IdSpan ParseId(string text)
    {
        if (text.Length == 0)
            return default;
        return new IdSpan(text[0] == '\0' ? Convert.FromHexString(text.AsSpan(1)) : Encoding.UTF8.GetBytes(text));
    }

    /// <summary>A null or empty ETag means that the row does not exist. A malformed ETag yields a revision that matches no row.</summary>
    public static Revision ParseETag(string? eTag)
    {
        if (string.IsNullOrEmpty(eTag))
            return new Revision(0);
        var isValid = ulong.TryParse(eTag, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number > 0;
        return new Revision(isValid ? number : ulong.MaxValue);
    }

    /// <summary>
    /// Converts Mosaik exceptions to <c>OrleansException</c>. Orleans cannot serialize Mosaik exceptions, even as inner exceptions, so they
    /// would never reach a remote caller.
    /// </summary>
    public static async Task<T> TranslateErrorsAsync<T>(this ValueTask<T> call)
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
