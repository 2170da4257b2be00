using System.Runtime.CompilerServices;
using Azure;
using Azure.Core.Pipeline;
using Azure.Identity;
using Azure.Storage.Blobs;
using Azure.Storage.Blobs.Models;
using Mosaik.Backups.Driver;

namespace Mosaik.Backup.Azure;

/// <summary>Stores a backup in Azure Blob Storage. The main package loads this class by name for <c>azure://</c> URLs.</summary>
internal sealed class AzureBackupStore : BackupStore
{
    private const string UrlFormat = "azure://ACCOUNT/CONTAINER/PATH", ConnectionStringVariable = "AZURE_STORAGE_CONNECTION_STRING";

    // A backup often asks for objects that need not exist, and each status 404 would be a failed span in the application's traces.
    private static readonly HttpClientTransport UntracedTransport = new(new HttpClient(
        new SocketsHttpHandler { ActivityHeadersPropagator = null, AllowAutoRedirect = false, UseCookies = false, PooledConnectionLifetime = TimeSpan.FromMinutes(5) })
    {
        Timeout = Timeout.InfiniteTimeSpan,
    });

    private readonly BlobContainerClient _container;
    private readonly string _prefix;

    public AzureBackupStore(Uri url)
    {
        var parts = new CloudStoreUrl(url, UrlFormat, "endpoint");
        if (parts.Prefix.Split('/', 2) is not [var container, var prefix] || url.Host.Contains('.', StringComparison.Ordinal))
            throw new FormatException($"The URL must have the form {UrlFormat}, where ACCOUNT is the name of the storage account.");
        (_container, _prefix) = (CreateClient(url.Host, parts.Endpoint).GetBlobContainerClient(container), prefix);
    }

    public override async Task<bool> TryCreateAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken)
    {
        using var stream = ObjectContent.OpenStream(content);
        try
        {
            var response = await GetBlob(name).UploadAsync(stream, overwrite: false, cancellationToken).ConfigureAwait(false);
            IsVersioned = !string.IsNullOrEmpty(response.Value.VersionId);
            return true;
        }
        catch (RequestFailedException error) when (error.ErrorCode is "BlobAlreadyExists" or "ConditionNotMet")
        {
            return false;
        }
    }

    public override async Task<byte[]?> ReadAsync(string name, CancellationToken cancellationToken)
    {
        try
        {
            using var blob = (await GetBlob(name).DownloadStreamingAsync(cancellationToken: cancellationToken).ConfigureAwait(false)).Value;
            return await ObjectContent.ReadAsync(blob.Content, blob.Details.ContentLength, cancellationToken).ConfigureAwait(false);
        }
        catch (RequestFailedException error) when (error.ErrorCode == "BlobNotFound")
        {
            return null;
        }
    }

    public override async IAsyncEnumerable<StoredObject> ListAsync(string prefix, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var blobs = _container.GetBlobsAsync(BlobTraits.Metadata, BlobStates.None, _prefix + prefix, cancellationToken);
        await foreach (var page in blobs.AsPages(pageSizeHint: 1000).ConfigureAwait(false))
        {
            // An account with a hierarchical namespace also lists its folders.
            foreach (var blob in page.Values.Where(static blob => !blob.Metadata.ContainsKey("hdi_isfolder")))
                yield return new StoredObject(blob.Name[_prefix.Length..], blob.Properties.ContentLength ?? 0);
        }
    }

    public override Task DeleteAsync(string name, CancellationToken cancellationToken) => GetBlob(name).DeleteIfExistsAsync(cancellationToken: cancellationToken);

    public override string DescribeError(Exception error) =>
        error is RequestFailedException { Status: not 0 } failure ? DescribeResponse(failure.Status, failure.ErrorCode) : base.DescribeError(error);

    public override void Dispose()
    {
        // The clients share one connection pool, and own no resources.
    }

    private static BlobServiceClient CreateClient(string account, Uri? endpoint)
    {
        // The caller retries with its own backoff, and one span per upload would flood the application's traces.
        var options = new BlobClientOptions { Retry = { MaxRetries = 0 }, Diagnostics = { IsDistributedTracingEnabled = false }, Transport = UntracedTransport };

        // The application may use the variable for another account, which must not receive the backup.
        var connectionString = Environment.GetEnvironmentVariable(ConnectionStringVariable);
        var client = string.IsNullOrEmpty(connectionString) ? null : new BlobServiceClient(connectionString, options);
        if (client is not null && client.AccountName == account)
            return client;
        return new BlobServiceClient(endpoint ?? new Uri($"https://{account}.blob.core.windows.net"), new DefaultAzureCredential(), options);
    }

    private BlobClient GetBlob(string name) => _container.GetBlobClient(_prefix + name);
}
