using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using Mosaik.Quic.Tls;

namespace Mosaik.Relay.Driver;

/// <summary>The relay's TLS certificate, reloaded when its files change.</summary>
internal sealed class RelayCertificate
{
    private static readonly TimeSpan ReloadCheckInterval = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan MaxExpiryWarningPeriod = TimeSpan.FromDays(14);
    private static readonly TimeSpan WarningInterval = TimeSpan.FromDays(1);

    private readonly Lock _lock = new();
    private readonly string _file;
    private readonly string? _keyFile;
    private readonly TimeProvider _timeProvider;
    private readonly ILogger _logger;
    private SslStreamCertificateContext _context;
    private (DateTime, DateTime) _loadedWriteTimes;
    private long _checkedAt;
    private DateTimeOffset _warnedAt = DateTimeOffset.MinValue;

    /// <summary>Loads the certificate.</summary>
    /// <exception cref="RelayServerException">The certificate or key cannot be read.</exception>
    public RelayCertificate(string file, string? keyFile, TimeProvider timeProvider, ILogger logger)
    {
        _file = file;
        _keyFile = keyFile;
        _timeProvider = timeProvider;
        _logger = logger;
        try
        {
            _loadedWriteTimes = CurrentWriteTimes;
            _context = Load();
            _checkedAt = timeProvider.GetTimestamp();
        }
        catch (Exception error) when (IsLoadError(error))
        {
            var files = keyFile is null ? file : $"{file} with the key in {keyFile}";
            var advice = SuggestFix(file, keyFile)
                ?? $"{error.Message} Provide the certificate and the key as two PEM files, or as one PEM file that contains both.";
            throw new RelayServerException($"The certificate in {files} cannot be read: {advice}", error);
        }
    }

    private (DateTime, DateTime) CurrentWriteTimes => (GetWriteTime(_file), GetWriteTime(_keyFile ?? _file));

    /// <summary>The most recent certificate that loaded successfully.</summary>
    public SslStreamCertificateContext Current
    {
        get
        {
            lock (_lock)
            {
                if (_timeProvider.GetElapsedTime(_checkedAt) >= ReloadCheckInterval)
                    ReloadIfChanged();
                return _context;
            }
        }
    }

    /// <summary>The current certificate in the form that QUIC needs, or null if its key type is not supported.</summary>
    public CertifiedKey? QuicCertificate
    {
        get
        {
            var context = Current;
            return CertifiedKey.FromCertificate(context.TargetCertificate, context.IntermediateCertificates);
        }
    }

    /// <summary>The certificate's DNS name, or null if it is missing or a wildcard.</summary>
    public string? HostName
    {
        get
        {
            var name = Current.TargetCertificate.GetNameInfo(X509NameType.DnsName, forIssuer: false);
            return name.Length == 0 || name.Contains('*', StringComparison.Ordinal) ? null : name;
        }
    }

    /// <summary>Logs a warning, at most once a day, if the certificate is not valid now or expires soon.</summary>
    public void WarnAboutValidity()
    {
        var certificate = Current.TargetCertificate;
        var now = _timeProvider.GetUtcNow();
        var (notBefore, notAfter) = (new DateTimeOffset(certificate.NotBefore), new DateTimeOffset(certificate.NotAfter));
        if (now - _warnedAt < WarningInterval)
            return;

        // Certificates are usually renewed when a third of their lifetime is left, so with a sixth left the renewal was probably missed.
        var warningPeriod = TimeSpan.FromTicks(Math.Min((notAfter - notBefore).Ticks / 6, MaxExpiryWarningPeriod.Ticks));
        if (now < notBefore)
            RelayServerLog.CertificateNotYetValid(_logger, notBefore);
        else if (now > notAfter - warningPeriod)
            RelayServerLog.CertificateExpiring(_logger, notAfter);
        else
            return;
        _warnedAt = now;
    }

    /// <summary>Returns advice if a file has an unsupported format, otherwise null.</summary>
    private static string? SuggestFix(string file, string? keyFile)
    {
        const int MaxFileLength = 1 << 20;
        try
        {
            foreach (var path in keyFile is null ? [file] : (string[])[file, keyFile])
            {
                if (new FileInfo(path).Length > MaxFileLength)
                    return $"{path} is too large to be a certificate or key file.";
                var text = File.ReadAllText(path);
                if (text.Contains("ENCRYPTED", StringComparison.Ordinal))
                    return $"the key in {path} is encrypted. Remove the password with: openssl pkey -in FILE -out NEW";
                if (!text.Contains("-----BEGIN ", StringComparison.Ordinal))
                    return $"{path} is not a PEM file. Convert a DER file with 'openssl x509 -inform der -in FILE "
                        + "-out NEW', or a PFX file with 'openssl pkcs12 -nodes -in FILE -out NEW'.";
            }
        }
        catch (Exception error) when (IsLoadError(error))
        {
            // The caller reports the original error instead.
        }

        return null;
    }

    private static bool IsLoadError(Exception error) =>
        error is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException;

    /// <summary>
    /// Returns a file's modification time. Opens the file in order to follow symbolic links, because Kubernetes updates a mounted secret
    /// without modifying the link itself.
    /// </summary>
    private static DateTime GetWriteTime(string file)
    {
        try
        {
            using var handle = File.OpenHandle(file, share: FileShare.ReadWrite | FileShare.Delete);
            return File.GetLastWriteTimeUtc(handle);
        }
        catch (Exception error) when (IsLoadError(error))
        {
            return default; // loading the file reports the error
        }
    }

    private void ReloadIfChanged()
    {
        _checkedAt = _timeProvider.GetTimestamp();
        var writeTimes = CurrentWriteTimes;
        if (writeTimes == _loadedWriteTimes)
            return;
        _loadedWriteTimes = writeTimes;
        try
        {
            _context = Load();
            RelayServerLog.CertificateReloaded(_logger, _context.TargetCertificate.NotAfter);
        }
        catch (Exception error) when (IsLoadError(error))
        {
            RelayServerLog.BadCertificate(_logger, error.Message); // only one of the two files may have been replaced so far
        }
    }

    private SslStreamCertificateContext Load()
    {
        var certificate = X509Certificate2.CreateFromPemFile(_file, _keyFile);
        if (OperatingSystem.IsWindows()) // TLS on Windows cannot use an ephemeral key
            certificate = X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), null);
        var chain = new X509Certificate2Collection();
        chain.ImportFromPemFile(_file);
        return SslStreamCertificateContext.Create(certificate, chain, offline: true);
    }
}
