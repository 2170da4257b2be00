using System.Globalization;
using System.Security.Cryptography;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Identity;

namespace RealWorld;

/// <summary>Hashes passwords, and issues tokens that every replica accepts because the replicas share their Data Protection keys.</summary>
internal sealed class Credentials(IDataProtectionProvider protection, PasswordHasher<string> hasher)
{
    private const string Scheme = "Token ";
    private readonly ITimeLimitedDataProtector _tokens = protection.CreateProtector("token").ToTimeLimitedDataProtector();

    public string Hash(string password) => hasher.HashPassword("", password);

    public bool Verify(Account account, string password) => hasher.VerifyHashedPassword("", account.Hash, password) != PasswordVerificationResult.Failed;

    public string CreateToken(long user) => _tokens.Protect(user.ToString(CultureInfo.InvariantCulture), TimeSpan.FromDays(30));

    /// <summary>Returns the id of the calling user, or 0 if the request has no token.</summary>
    public long GetReader(HttpRequest request)
    {
        var header = request.Headers.Authorization.ToString();
        try
        {
            return header.StartsWith(Scheme, StringComparison.Ordinal) ? long.Parse(_tokens.Unprotect(header[Scheme.Length..]), CultureInfo.InvariantCulture) : 0;
        }
        catch (CryptographicException e) when (e.InnerException is null or FormatException) // an unavailable key ring is not the caller's fault
        {
            throw ApiException.Unauthorized("token");
        }
    }

    public long RequireUser(HttpRequest request) => GetReader(request) is > 0 and var id ? id : throw ApiException.Unauthorized("token");
}
