using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Mosaik.Relay.Tests;

/// <summary>A folder for one test.</summary>
internal sealed class TemporaryFolder : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("mosaik-relay-");

    public string PathOf(string name) => Path.Combine(_folder.FullName, name);

    /// <summary>Writes a self-signed certificate and its key, replacing any previous files.</summary>
    public (string Certificate, string Key) WriteCertificate(string host, DateTime? written = null, int lifetimeDays = 2)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=" + host, key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName(host);
        request.CertificateExtensions.Add(names.Build());
        using var certificate = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(lifetimeDays - 1));
        string certificateFile = Path.Combine(_folder.FullName, "certificate.pem"), keyFile = Path.Combine(_folder.FullName, "key.pem");
        File.WriteAllText(certificateFile, certificate.ExportCertificatePem());
        File.WriteAllText(keyFile, key.ExportPkcs8PrivateKeyPem());
        File.SetLastWriteTimeUtc(certificateFile, written ?? DateTime.UtcNow);
        return (certificateFile, keyFile);
    }

    public void Dispose() => _folder.Delete(recursive: true);
}
