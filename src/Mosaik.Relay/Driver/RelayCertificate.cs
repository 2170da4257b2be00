using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using Mosaik.Quic.Tls;

namespace Mosaik.Relay.Driver;

/// <summary>The certificate of a relay, which its owner renews while the relay runs.</summary>
internal sealed class RelayCertificate
{
    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(10);

    // Most are renewed a month before their end: what is left two weeks before it was forgotten.
    private static readonly TimeSpan Soon = TimeSpan.FromDays(14), Reminder = TimeSpan.FromDays(1);

    private readonly Lock _lock = new();
    private readonly string _file;
    private readonly string? _keyFile;
    private readonly TimeProvider _timeProvider;
    private readonly ILogger _logger;
    private SslStreamCertificateContext _context;
    private (DateTime, DateTime) _written;
    private long _lookedAt;
    private DateTimeOffset _remindedAt = DateTimeOffset.MinValue;

    /// <summary>Reads it.</summary>
    /// <exception cref="RelayServerException">It cannot be read.</exception>
    public RelayCertificate(string file, string? keyFile, TimeProvider timeProvider, ILogger logger)
    {
        (_file, _keyFile, _timeProvider, _logger) = (file, keyFile, timeProvider, logger);
        try
        {
            _written = Written;
            _context = Read();
            _lookedAt = timeProvider.GetTimestamp();
        }
        catch (Exception error) when (IsExpected(error))
        {
            throw new RelayServerException(
                $"The certificate in {file}{(keyFile is null ? "" : $" with the key in {keyFile}")} cannot be read: {CureOf(file, keyFile) ?? error.Message + " Provide the certificate and the key as two PEM files, or as one PEM file that contains both."}",
                error);
        }
    }

    private (DateTime, DateTime) Written => (WrittenAt(_file), WrittenAt(_keyFile ?? _file));

    /// <summary>The newest one that could be read.</summary>
    public SslStreamCertificateContext Current
    {
        get
        {
            lock (_lock)
            {
                if (_timeProvider.GetElapsedTime(_lookedAt) >= LookInterval)
                    LookAgain();
                return _context;
            }
        }
    }

    /// <summary>The same for QUIC; null if its key is of a kind that is not used there.</summary>
    public CertifiedKey? Key
    {
        get
        {
            var context = Current;
            return CertifiedKey.From(context.TargetCertificate, context.IntermediateCertificates);
        }
    }

    /// <summary>The name in it, if it is that of one host.</summary>
    public string? HostName
    {
        get
        {
            var name = Current.TargetCertificate.GetNameInfo(X509NameType.DnsName, forIssuer: false);
            return name.Length == 0 || name.Contains('*', StringComparison.Ordinal) ? null : name;
        }
    }

    /// <summary>Tells its owner once a day when nodes do not take it, or soon will not.</summary>
    public void Remind()
    {
        var (certificate, now) = (Current.TargetCertificate, _timeProvider.GetUtcNow());
        var (begin, end) = (new DateTimeOffset(certificate.NotBefore), new DateTimeOffset(certificate.NotAfter));
        if (now - _remindedAt < Reminder)
            return;
        if (now < begin)
            RelayServerLog.EarlyCertificate(_logger, begin);
        else if (now > end - Soon)
            RelayServerLog.OldCertificate(_logger, end);
        else
            return;
        _remindedAt = now;
    }

    /// <summary>What to do with a file that is of another kind; null if that is not what is wrong.</summary>
    private static string? CureOf(string file, string? keyFile)
    {
        const int Enough = 1 << 20;
        try
        {
            foreach (var path in keyFile is null ? [file] : (string[])[file, keyFile])
            {
                if (new FileInfo(path).Length > Enough)
                    return $"{path} is too large to be a certificate or key file.";
                var text = File.ReadAllText(path);
                if (text.Contains("ENCRYPTED", StringComparison.Ordinal))
                    return $"the key in {path} is encrypted. Remove the password with: openssl pkey -in {path} -out NEW";
                if (!text.Contains("-----BEGIN ", StringComparison.Ordinal))
                    return $"{path} is not a PEM file. Convert a DER file with 'openssl x509 -inform der -in {path} "
                        + $"-out NEW', or a PFX file with 'openssl pkcs12 -nodes -in {path} -out NEW'.";
            }
        }
        catch (Exception error) when (IsExpected(error))
        {
            // The error that is being told says it.
        }

        return null;
    }

    private static bool IsExpected(Exception error) =>
        error is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException;

    /// <summary>The time of the file itself: a link to it, such as Kubernetes makes for secrets, may stay the same for ever.</summary>
    private static DateTime WrittenAt(string file)
    {
        try
        {
            using var handle = File.OpenHandle(file, share: FileShare.ReadWrite | FileShare.Delete);
            return File.GetLastWriteTimeUtc(handle);
        }
        catch (Exception error) when (IsExpected(error))
        {
            return default; // to read it will say why
        }
    }

    private void LookAgain()
    {
        _lookedAt = _timeProvider.GetTimestamp();
        var written = Written;
        if (written == _written)
            return;
        _written = written;
        try
        {
            _context = Read();
            RelayServerLog.NewCertificate(_logger, _context.TargetCertificate.NotAfter);
        }
        catch (Exception error) when (IsExpected(error))
        {
            RelayServerLog.BadCertificate(_logger, error.Message); // perhaps only one of the two files is new yet
        }
    }

    private SslStreamCertificateContext Read()
    {
        var certificate = X509Certificate2.CreateFromPemFile(_file, _keyFile);
        if (OperatingSystem.IsWindows()) // which serves no key that is only in memory
            certificate = X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), null);
        var others = new X509Certificate2Collection();
        others.ImportFromPemFile(_file);
        return SslStreamCertificateContext.Create(certificate, others, offline: true);
    }
}
