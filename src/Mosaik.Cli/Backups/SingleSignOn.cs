using System.Diagnostics.CodeAnalysis;
using System.Net;
using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.Runtime.Credentials;
using Amazon.Util;
using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Quic;

namespace Mosaik.Cli.Backups;

/// <summary>Lets the role of the container or machine stand in for an AWS SSO profile that gives no credentials or no access.</summary>
/// <remarks>The SDK stops at such a profile. Releases without SSO support skipped it, so a scheduled job may rely on the role behind it.</remarks>
internal sealed class SingleSignOn(TextWriter stderr) : AWSCredentials
{
    public const string LoginRemedy = "the session of the AWS SSO profile is missing or has expired; run 'aws sso login', and repeat the command";

    private AWSCredentials? _selected; // null while keys that precede the profile are in use

    // The SDK has no type for a missing or expired token, and an assumed role wraps the error of its source.
    public static bool IsLoginError(Exception error) => error is Amazon.SSO.Model.UnauthorizedException
        || error.Message.Contains("SSO ", StringComparison.Ordinal) || (error.InnerException is { } cause && IsLoginError(cause));

    /// <summary>Changes the SDK's credential chain for the whole process, if the selected profile uses SSO.</summary>
    public static SingleSignOn? AddRoleFallback(TextWriter stderr)
    {
        if (FindProfile() is not { } profile || !UsesSso(profile))
            return null;
        var fallback = new SingleSignOn(stderr);

        // The SDK takes the first generator that does not throw. The last one lets the request fail with the profile's own error.
        AWSConfigs.AWSCredentialsGenerators =
        [
            static () => new EnvironmentVariablesAWSCredentials(),
            AssumeRoleWithWebIdentityCredentials.FromEnvironmentVariables,
            () => fallback.SelectProfileOrRole(profile),
            () => profile,
        ];
        return fallback;
    }

    public override ImmutableCredentials GetCredentials() => (_selected ?? throw new InvalidOperationException("No credentials are selected.")).GetCredentials();

    /// <summary>Lists and reads objects before the command writes any output, and changes to the role if the store refuses the profile.</summary>
    public async Task CheckAccessAsync(BackupClient client, CancellationToken cancellation)
    {
        try
        {
            await client.ListAsync(BackupNames.ClustersPrefix, cancellation);
            await client.ReadAsync(BackupNames.OwnerObject, cancellation);
        }
        catch (BackupException error) when (error.InnerException is AmazonServiceException { StatusCode: HttpStatusCode.Forbidden })
        {
            // Without a role, the command's own request reports the refusal.
            if (_selected is { } selected && UsesSso(selected))
                TrySelectRole("the store refuses the AWS SSO profile");
        }
    }

    [SuppressMessage("Design", "CA1031", Justification = "each type of profile throws other exceptions")]
    private static AWSCredentials? FindProfile()
    {
        try
        {
            return new CredentialProfileStoreChain().TryGetAWSCredentials(DefaultAWSCredentialsIdentityResolver.GetProfileName(), out var profile) ? profile : null;
        }
        catch (Exception)
        {
            // The SDK's chain skips such a profile, and reports the error if it finds no other credentials.
            return null;
        }
    }

    private static bool UsesSso(AWSCredentials credentials) =>
        credentials is SSOAWSCredentials || (credentials is AssumeRoleAWSCredentials role && UsesSso(role.SourceCredentials));

    private SingleSignOn SelectProfileOrRole(AWSCredentials profile)
    {
        try
        {
            _selected ??= LoadKeys(profile);
        }
        catch (Exception error)
        {
            if (!TrySelectRole(IsLoginError(error) ? LoginRemedy : $"the AWS SSO profile gave no credentials: {error.Message.Split('\n')[0].Trim()}"))
                throw;
        }

        return this;
    }

    [SuppressMessage("Design", "CA1031", Justification = "each provider throws other exceptions, and the caller reports the profile's error instead")]
    private bool TrySelectRole(string cause)
    {
        try
        {
            _selected = LoadRole();
        }
        catch (Exception)
        {
            return false;
        }

        stderr.WriteLine(UntrustedText.SanitizeLine($"warning: the command uses the machine's role, because {cause}"));
        return true;
    }

    private static AWSCredentials LoadRole()
    {
        var isContainer = IsSet("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") || IsSet("AWS_CONTAINER_CREDENTIALS_FULL_URI");
        if (!isContainer && !EC2InstanceMetadata.IsIMDSEnabled)
            throw new AmazonClientException("The instance metadata service is disabled.");
        return LoadKeys(isContainer ? new GenericContainerCredentials() : new InstanceProfileAWSCredentials());

        static bool IsSet(string variable) => !string.IsNullOrEmpty(Environment.GetEnvironmentVariable(variable));
    }

    private static AWSCredentials LoadKeys(AWSCredentials credentials)
    {
        credentials.GetCredentials();
        return credentials;
    }
}
