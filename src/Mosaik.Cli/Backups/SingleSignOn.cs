using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.Runtime.Credentials;
using Amazon.Util;

namespace Mosaik.Cli.Backups;

/// <summary>Lets the role of the container or machine stand in for an AWS SSO profile that has no session.</summary>
/// <remarks>The SDK stops at such a profile. Releases without SSO support skipped it, so a scheduled job may rely on the role behind it.</remarks>
internal static class SingleSignOn
{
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
            () => LoadKeys(profile),
            () => LoadRole(stderr),
            () => profile,
        ];
    }

    private static AWSCredentials? FindProfile()
    {
        try
        {
            return new CredentialProfileStoreChain().TryGetAWSCredentials(DefaultAWSCredentialsIdentityResolver.GetProfileName(), out var profile) ? profile : null;
        }
        catch (Exception error) when (error is AmazonClientException or InvalidDataException or IOException or UnauthorizedAccessException)
        {
            // The SDK's own chain reads the file again, and reports the error if it finds no other credentials.
            return null;
        }
    }

    private static bool UsesSso(AWSCredentials credentials) =>
        credentials is SSOAWSCredentials || (credentials is AssumeRoleAWSCredentials role && UsesSso(role.SourceCredentials));

    private static AWSCredentials LoadRole(TextWriter stderr)
    {
        var isContainer = IsSet("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") || IsSet("AWS_CONTAINER_CREDENTIALS_FULL_URI");
        if (!isContainer && !EC2InstanceMetadata.IsIMDSEnabled)
            throw new AmazonClientException("The instance metadata service is disabled.");
        var role = LoadKeys(isContainer ? new GenericContainerCredentials() : new InstanceProfileAWSCredentials());
        stderr.WriteLine("warning: the AWS SSO profile gave no credentials, so the command uses the machine's role; run 'aws sso login' to use the profile");
        return role;

        static bool IsSet(string variable) => !string.IsNullOrEmpty(Environment.GetEnvironmentVariable(variable));
    }

    private static AWSCredentials LoadKeys(AWSCredentials credentials)
    {
        credentials.GetCredentials();
        return credentials;
    }
}
