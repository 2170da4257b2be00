using System.Net;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.Telemetry;
using Amazon.S3;
using Amazon.S3.Model;
using Mosaik.Backups.Driver;

namespace Mosaik.Backup.S3;

/// <summary>Stores a backup in Amazon S3 or a compatible service. The main package loads this class by name for <c>s3://</c> URLs.</summary>
internal sealed class S3BackupStore : BackupStore
{
    private readonly string _bucket;
    private readonly CloudStoreUrl _url;

    // The first request creates the client, because the SDK reads files and may query the host's metadata to find its settings.
    private readonly Lazy<AmazonS3Client> _client;
    private volatile bool _hasCheckedBucket;

    public S3BackupStore(Uri url)
    {
        (_bucket, _url) = (url.Host, new CloudStoreUrl(url, "s3://BUCKET/PATH", "region", "endpoint"));
        if (_bucket.EndsWith("--x-s3", StringComparison.Ordinal))
            throw new FormatException("The bucket must be a general purpose bucket, because a directory bucket does not list objects in order.");
        _client = new(CreateClient, LazyThreadSafetyMode.PublicationOnly);
    }

    public override async Task<bool> TryCreateAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken)
    {
        await ThrowIfBucketMissingAsync(cancellationToken).ConfigureAwait(false);
        using var stream = ObjectContent.OpenStream(content);
        var request = new PutObjectRequest { BucketName = _bucket, Key = _url.Prefix + name, InputStream = stream, IfNoneMatch = "*", UseChunkEncoding = false };

        // Object Lock requires a checksum header. The SDK adds one only for AWS's default endpoints, and all other servers know this one.
        if (_url.Endpoint is not null)
            request.MD5Digest = Convert.ToBase64String(MD5.HashData(content.Span));
        try
        {
            var response = await _client.Value.PutObjectAsync(request, cancellationToken).ConfigureAwait(false);
            IsVersioned = response.VersionId is not (null or "" or "null");
            return true;
        }
        catch (AmazonS3Exception error) when (error.StatusCode == HttpStatusCode.PreconditionFailed)
        {
            // Only status 412 proves that the object exists. Status 409 reports a concurrent request, so the caller has to retry.
            return false;
        }
    }

    public override async Task<byte[]?> ReadAsync(string name, CancellationToken cancellationToken)
    {
        try
        {
            using var response = await _client.Value.GetObjectAsync(_bucket, _url.Prefix + name, cancellationToken).ConfigureAwait(false);
            return await ObjectContent.ReadAsync(response.ResponseStream, response.ContentLength, cancellationToken).ConfigureAwait(false);
        }
        catch (AmazonS3Exception error) when (error.ErrorCode == "NoSuchKey")
        {
            await ThrowIfBucketMissingAsync(cancellationToken).ConfigureAwait(false);
            return null;
        }
    }

    public override async IAsyncEnumerable<StoredObject> ListAsync(string prefix, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await ThrowIfBucketMissingAsync(cancellationToken).ConfigureAwait(false);
        var request = new ListObjectsV2Request { BucketName = _bucket, Prefix = _url.Prefix + prefix };
        await foreach (var item in _client.Value.Paginators.ListObjectsV2(request).S3Objects.WithCancellation(cancellationToken).ConfigureAwait(false))
        {
            // Consoles and some compatible services represent a folder as an object whose name ends with a slash.
            if (!item.Key.EndsWith('/'))
                yield return new StoredObject(item.Key[_url.Prefix.Length..], item.Size ?? 0);
        }
    }

    public override Task DeleteAsync(string name, CancellationToken cancellationToken) =>
        _client.Value.DeleteObjectAsync(_bucket, _url.Prefix + name, cancellationToken);

    public override string DescribeError(Exception error) => error switch
    {
        AmazonServiceException { StatusCode: HttpStatusCode.NotImplemented } failure =>
            $"{DescribeResponse((int)failure.StatusCode, failure.ErrorCode)}; choose a store that supports conditional writes (If-None-Match)",
        AmazonServiceException { StatusCode: >= HttpStatusCode.Continue } failure => DescribeResponse((int)failure.StatusCode, failure.ErrorCode),
        _ => base.DescribeError(error),
    };

    public override void Dispose()
    {
        if (_client.IsValueCreated)
            _client.Value.Dispose();
    }

    /// <summary>Throws if the bucket is missing. Some compatible services would otherwise create a mistyped bucket on the first write.</summary>
    private async Task ThrowIfBucketMissingAsync(CancellationToken cancellationToken)
    {
        if (_hasCheckedBucket)
            return;
        try
        {
            await _client.Value.HeadBucketAsync(new HeadBucketRequest { BucketName = _bucket }, cancellationToken).ConfigureAwait(false);
        }
        catch (AmazonS3Exception error) when (error.StatusCode == HttpStatusCode.Forbidden)
        {
            // A policy that is limited to one path forbids this request. Wrong credentials also fail every other request.
        }

        _hasCheckedBucket = true;
    }

    private AmazonS3Client CreateClient()
    {
        // The caller retries with its own backoff. The SDK needs one retry to correct a signature for clock skew.
        var config = new AmazonS3Config { MaxErrorRetry = 1, HttpClientFactory = new UntracedClients(), TelemetryProvider = new DefaultTelemetryProvider() };
        var region = _url.GetOption("region");
        if (_url.Endpoint is { } endpoint)
        {
            // Compatible services often lack host names for buckets and the newer checksum headers. Each object has its own checksum.
            config.ServiceURL = endpoint.AbsoluteUri;
            config.ForcePathStyle = true;
            config.AuthenticationRegion = region;
            config.RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED;
            config.ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED;
        }
        else if (region is not null)
        {
            config.RegionEndpoint = RegionEndpoint.GetBySystemName(region);
        }

        return new AmazonS3Client(config);
    }

    // A backup often asks for objects that need not exist, and each status 404 would be a failed span in the application's traces.
    private sealed class UntracedClients : HttpClientFactory
    {
        public override HttpClient CreateHttpClient(IClientConfig clientConfig) =>
            new(new SocketsHttpHandler { ActivityHeadersPropagator = null, AllowAutoRedirect = false }) { Timeout = Timeout.InfiniteTimeSpan };
    }
}
