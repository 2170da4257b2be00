using System.Diagnostics.CodeAnalysis;
using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.Runtime.Credentials;
using Amazon.Util;
using Mosaik.Quic;

namespace Mosaik.Cli.Backups;

/// <summary>Lets the role of the container or machine stand in for an AWS SSO profile that gives no credentials.</summary>
/// <remarks>The SDK stops at such a profile. Releases without SSO support skipped it, so a scheduled job may rely on the role behind it.</remarks>
internal static class SingleSignOn
{
    public const string LoginRemedy = "the session of the AWS SSO profile is missing or has expired; run 'aws sso login', and repeat the command";

    // The SDK has no type for a missing or expired token, and an assumed role wraps the error of its source.
    public static bool IsLoginError(Exception error) => error is Amazon.SSO.Model.UnauthorizedException
        || error.Message.Contains("SSO ", StringComparison.Ordinal) || (error.InnerException is { } cause && IsLoginError(cause));

    /// <summary>Changes the SDK's credential chain for the whole process, if the selected profile uses SSO.</summary>
    public static void AddRoleFallback(TextWriter stderr)
    {
        if (FindProfile() is not { } profile || !UsesSso(profile))
            return;

        // The SDK takes the first generator that does not throw. The last one lets the request fail with the profile's own error.
        AWSConfigs.AWSCredentialsGenerators =
        [
            static () => new EnvironmentVariablesAWSCredentials(),
            AssumeRoleWithWebIdentityCredentials.FromEnvironmentVariables,
            () => LoadProfileOrRole(profile, stderr),
            () => profile,
        ];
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

    [SuppressMessage("Design", "CA1031", Justification = "the SDK's chain skips a profile after any exception, too")]
    private static AWSCredentials LoadProfileOrRole(AWSCredentials profile, TextWriter stderr)
    {
        try
        {
            return LoadKeys(profile);
        }
        catch (Exception error)
        {
            var role = LoadRole();
            var cause = IsLoginError(error) ? LoginRemedy : $"the AWS SSO profile gave no credentials: {error.Message.Split('\n')[0].Trim()}";
            stderr.WriteLine(UntrustedText.SanitizeLine($"warning: the command uses the machine's role, because {cause}"));
            return role;
        }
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
